// The form that publishes a message.
import { api, ask } from './lib/api.js';
import { argumentsOf } from './lib/forms.js';
import { Area, Field, InlineForm, notify, Section, Select } from './ui.jsx';
import { exchangeKey } from './lib/words.js';

const PROPERTIES = [
  { name: 'content_type', placeholder: 'application/json' },
  { name: 'content_encoding' },
  { name: 'correlation_id' },
  { name: 'reply_to' },
  { name: 'message_id' },
  { name: 'type' },
  { name: 'app_id' },
  { name: 'user_id' },
  { name: 'expiration', pattern: '[0-9]+', hint: 'Milliseconds' },
  { name: 'priority', type: 'number', min: 0, max: 255 },
  { name: 'timestamp', type: 'number', min: 0, hint: 'Seconds since 1970' },
];
const DELIVERY_MODES = [
  ['2', '2 - Persistent'],
  ['1', '1 - Non-persistent'],
];
const ENCODINGS = [
  ['string', 'String'],
  ['base64', 'Base64'],
];

function propertiesOf(form) {
  const properties = { delivery_mode: Number(form.get('delivery_mode')) };
  for (const { name, type } of PROPERTIES) {
    const value = form.get(name);
    if (value !== '') properties[name] = type === 'number' ? Number(value) : value;
  }
  const headers = argumentsOf(form.get('headers'));
  return Object.keys(headers).length > 0 ? { ...properties, headers } : properties;
}

// Pasted Base64 may have line breaks and lack its padding.
function payloadOf(form) {
  if (form.get('encoding') === 'string') return form.get('payload');
  try {
    return btoa(atob(form.get('payload')));
  } catch {
    throw new Error('The payload is not valid Base64.');
  }
}

// Publishes to `queue` through the default exchange, or to `exchange` with any routing key.
export function Publish({ vhost, exchange = '', queue }) {
  const publish = async (form) => {
    const { routed } = await ask('POST', api`exchanges/${vhost}/${exchangeKey(exchange)}/publish`, {
      routing_key: queue ?? form.get('key'),
      payload: payloadOf(form),
      payload_encoding: form.get('encoding'),
      properties: propertiesOf(form),
    });
    if (routed) notify('Message published.');
    else notify('Message published, but not routed to any queue.', 'warn');
  };
  return (
    <Section title="Publish message">
      <InlineForm submit="Publish message" onSubmit={publish}>
        {queue === undefined && <Field label="Routing key" name="key" class="wide" />}
        <Area label="Payload" name="payload" />
        <Select label="Payload encoding" name="encoding" options={ENCODINGS} />
        <Select label="Delivery mode" name="delivery_mode" options={DELIVERY_MODES} />
        <details class="wide">
          <summary>Headers</summary>
          <Area label="Headers" name="headers" rows="2" hint="One per line, e.g. origin: shop" />
        </details>
        <details class="wide">
          <summary>Properties</summary>
          <div class="fields">
            {PROPERTIES.map((input) => (
              <Field key={input.name} label={input.name} {...input} />
            ))}
          </div>
        </details>
      </InlineForm>
    </Section>
  );
}
