// A queue's features, abbreviated as in RabbitMQ's queue list.
import { badgeOf } from './settings.jsx';

// [[abbreviation, meaning], ...]
function featuresOf(queue) {
  const given = Object.entries(queue.arguments ?? {}).filter(([name]) => name !== 'x-queue-type');
  const describe = ([name, value]) => `${name}: ${JSON.stringify(value)}`;
  const isKnown = ([name, value]) => badgeOf(name) && value !== false;
  const others = given.filter((one) => !isKnown(one));
  return [
    queue.paused && ['Paused', 'An operator has stopped its deliveries'],
    queue.durable && ['D', 'Durable'],
    queue.auto_delete && ['AD', 'Auto-delete'],
    queue.exclusive && ['Excl', 'Exclusive'],
    ...given.filter(isKnown).map((one) => [badgeOf(one[0]), describe(one)]),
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
