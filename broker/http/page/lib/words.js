// How numbers, sizes and names are written.
const whole = new Intl.NumberFormat('en');
const short = new Intl.NumberFormat('en', { maximumSignificantDigits: 3 });

export const count = (number) => (number === undefined ? '–' : whole.format(number));

export function rate(perSecond) {
  if (perSecond === undefined || perSecond === null) return '–';
  return `${perSecond < 100 ? short.format(perSecond) : whole.format(Math.round(perSecond))}/s`;
}

export function bytes(number) {
  if (number === undefined) return '–';
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
  let unit = 0;
  while (number >= 1024 && unit < units.length - 1) {
    number /= 1024;
    ++unit;
  }
  return `${short.format(number)} ${units[unit]}`;
}

// "1 queue", "12 queues"
export const many = (number, one, more = `${one}s`) =>
  `${count(number)} ${number === 1 ? one : more}`;

export function duration(ms) {
  const minutes = Math.floor(ms / 60000);
  if (minutes < 1) return `${Math.floor(ms / 1000)} s`;
  if (minutes < 60) return `${minutes} min`;
  const hours = Math.floor(minutes / 60);
  return hours < 48 ? `${hours} h ${minutes % 60} min` : `${Math.floor(hours / 24)} days`;
}

export const clock = (ms) => new Date(ms).toLocaleTimeString('en-GB');

// "2026-01-31 14:05:09", in the browser's time zone.
export const dateTime = (ms) => new Date(ms).toLocaleString('sv-SE');

// The time, with the date unless that is today's.
export const moment = (ms) =>
  new Date(ms).toDateString() === new Date().toDateString() ? clock(ms) : dateTime(ms);

// "rabbit@mq1.example.com": what tells it from the others.
export function nodeName(node) {
  const host = node.slice(node.indexOf('@') + 1);
  return /^[\d.:]+$/.test(host) ? host : host.split('.')[0];
}

export const exchangeName = (name) => name || '(AMQP default)';

// Where messages wait that an x-delayed-message exchange delays.
export const delayQueue = (exchange) => `amq.delayed.${exchange}`;

// In paths of the API the nameless exchange has a name.
export const exchangeKey = (name) => name || 'amq.default';
