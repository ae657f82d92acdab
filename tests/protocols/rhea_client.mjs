// Sends messages of many sizes through a dynamic queue with rhea: PACKAGES HOST PORT.
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { join } from 'node:path';

const [packages, host, port] = process.argv.slice(2);
const rhea = createRequire(join(packages, 'x.js'))('rhea');
const COUNT = 3000;
const bodyOf = (number) => ({ number, text: 'x'.repeat(number % 500 === 0 ? 300000 : number) });

const login = { username: 'guest', password: 'guest' };
const connection = rhea.connect({ host, port, ...login, reconnect: false });
const receiver = connection.open_receiver({ source: { dynamic: true } });
let sent = 0;
let accepted = 0;
let received = 0;

function closeIfDone() {
  if (accepted < COUNT || received < COUNT) return;
  console.log(`${accepted} accepted, ${received} received in order`);
  connection.close();
}

receiver.on('receiver_open', () => {
  const sender = connection.open_sender(receiver.source.address);
  sender.on('sendable', () => {
    while (sender.sendable() && sent < COUNT) sender.send({ body: bodyOf(sent++) });
  });
  sender.on('accepted', () => {
    ++accepted;
    closeIfDone();
  });
});
receiver.on('message', ({ message }) => {
  assert.deepEqual(message.body, bodyOf(received++));
  closeIfDone();
});
