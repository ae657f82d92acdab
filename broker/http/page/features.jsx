// A queue's features, abbreviated as in RabbitMQ's queue list.

const ARGUMENTS = new Map([
  ['x-message-ttl', 'TTL'],
  ['x-expires', 'Exp'],
  ['x-max-length', 'Lim'],
  ['x-max-length-bytes', 'Lim B'],
  ['x-max-age', 'Age'],
  ['x-delivery-limit', 'DlL'],
  ['x-overflow', 'Ovfl'],
  ['x-dead-letter-exchange', 'DLX'],
  ['x-dead-letter-routing-key', 'DLK'],
  ['x-max-priority', 'Pri'],
  ['x-single-active-consumer', 'SAC'],
  ['x-delayed-retry-type', 'Retry'],
  ['x-message-group-header', 'Groups'],
  ['x-message-deduplication', 'Dedup'],
]);

// [[abbreviation, meaning], ...]
function featuresOf(queue) {
  const given = Object.entries(queue.arguments ?? {}).filter(([name]) => name !== 'x-queue-type');
  const describe = ([name, value]) => `${name}: ${JSON.stringify(value)}`;
  const isKnown = ([name, value]) => ARGUMENTS.has(name) && value !== false;
  const others = given.filter((one) => !isKnown(one));
  return [
    queue.paused && ['Paused', 'An operator has stopped its deliveries'],
    queue.durable && ['D', 'Durable'],
    queue.auto_delete && ['AD', 'Auto-delete'],
    queue.exclusive && ['Excl', 'Exclusive'],
    ...given.filter(isKnown).map((one) => [ARGUMENTS.get(one[0]), describe(one)]),
    others.length > 0 && ['Args', others.map(describe).join('\n')],
  ].filter(Boolean);
}

export function Features({ queue }) {
  const features = featuresOf(queue);
  if (features.length === 0) return '–';
  return (
    <span class="features">
      {features.map(([short, meaning]) => (
        <abbr key={short} title={meaning}>
          {short}
        </abbr>
      ))}
    </span>
  );
}
