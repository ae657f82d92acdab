// One message: its properties, headers, dead-letter history and payload. Any publisher can set
// these, so no value is assumed to have its usual type.
import { Arguments, Facts, Table } from './ui.jsx';
import { bytes, dateTime, duration, exchangeName } from './lib/words.js';
import './styles/message.css';

const text = (value) => (typeof value === 'string' ? value : (JSON.stringify(value) ?? '–'));

// AMQP timestamps are in seconds.
const isTimestamp = (value) => typeof value === 'number' && value >= 0 && value < 1e11;

const isTable = (value) => value !== null && typeof value === 'object' && !Array.isArray(value);
const isDeathList = (value) => Array.isArray(value) && value.length > 0 && value.every(isTable);

const DEATH_FIELDS = {
  time: ['Time', (time) => (isTimestamp(time) ? dateTime(1000 * time) : text(time))],
  reason: ['Reason', text],
  queue: ['Queue', text],
  exchange: ['Exchange', (name) => exchangeName(text(name))],
  'routing-keys': ['Routing keys', (keys) => [keys].flat().map(text).join(', ')],
  count: ['Count', text],
};

function Deaths({ deaths }) {
  const columns = Object.entries(DEATH_FIELDS).map(([key, [title, format]]) => ({
    title,
    cell: (death) => format(death[key]),
  }));
  // Such as original-expiration.
  const others = (death) => Object.entries(death).filter(([key]) => !(key in DEATH_FIELDS));
  if (deaths.some((death) => others(death).length > 0)) {
    const cell = (death) => <Arguments of={Object.fromEntries(others(death))} />;
    columns.push({ title: 'Other fields', cell });
  }
  return (
    <Table label="x-death" columns={columns} rows={deaths} keyOf={(one) => deaths.indexOf(one)} />
  );
}

const Part = ({ title, children }) => (
  <div class="part" role="group" aria-label={title}>
    <h4>{title}</h4>
    {children}
  </div>
);

// `shownBytes`: the length to which the server truncated the payload.
export function Message({ number, message, shownBytes }) {
  const { headers = {}, ...properties } = message.properties;
  const { 'x-death': deaths, ...otherHeaders } = headers;
  const { timestamp } = properties;
  const { expires_in_ms: expiresIn } = message;
  if (isTimestamp(timestamp)) properties.timestamp = `${timestamp} (${dateTime(1000 * timestamp)})`;
  return (
    <li class="message">
      <h3>Message {number}</h3>
      <Facts
        of={[
          ['Offset', message.offset !== undefined && String(message.offset)],
          ['Exchange', exchangeName(message.exchange)],
          ['Routing key', message.routing_key],
          ['Redelivered', message.redelivered ? 'yes' : 'no'],
          ['Delivery count', message.delivery_count > 0 && message.delivery_count],
          ['Expires in', typeof expiresIn === 'number' && duration(expiresIn)],
          ['Payload size', bytes(message.payload_bytes)],
          ['Encoding', message.payload_encoding],
        ]}
      />
      <div class="halves">
        <Part title="Properties">
          <Arguments of={properties} />
        </Part>
        <Part title="Headers">
          <Arguments of={isDeathList(deaths) ? otherHeaders : headers} />
        </Part>
      </div>
      {isDeathList(deaths) && (
        <Part title="Dead-letter history (x-death)">
          <Deaths deaths={deaths} />
        </Part>
      )}
      <Part title="Payload">
        <pre tabIndex="0">{message.payload}</pre>
        {message.payload_bytes > shownBytes && <small>Truncated to {bytes(shownBytes)}.</small>}
      </Part>
    </li>
  );
}
