// Uses streams through rabbitmq-stream-js-client: PACKAGES HOST PORT.
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { join } from 'node:path';

const [packages, hostname, port] = process.argv.slice(2);
const require = createRequire(join(packages, 'x.js'));
const { connect, Offset } = require('rabbitmq-stream-js-client');
const { CompressionType } = require('rabbitmq-stream-js-client/dist/compression');

const texts = (count) => Array.from({ length: count }, (_, number) => String(number));

// `subscribe` is given the handler of its consumer.
function receive(count, subscribe) {
  const received = [];
  return new Promise((resolve, reject) => {
    subscribe((message) => {
      if (received.push(message) === count) resolve(received);
    }).catch(reject);
  });
}
const bodies = (messages) => messages.map((message) => message.content.toString());

async function deduplicatesAndTracks(client) {
  const stream = 'js-plain';
  await client.createStream({ stream });
  const publisher = await client.declarePublisher({ stream, publisherRef: 'named' });
  let confirms = 0;
  const confirmed = new Promise((resolve) => publisher.on('publish_confirm', (error, ids) => {
    assert.equal(error, null);
    if ((confirms += ids.length) === 4000) resolve();
  }));
  for (const text of [...texts(2000), ...texts(2000)]) {
    await publisher.basicSend(BigInt(text) + 1n, Buffer.from(text));
  }
  await confirmed;
  assert.equal(await publisher.getLastPublishingId(), 2000n);
  let declared;
  const messages = await receive(2000, (handle) => (declared = client.declareConsumer(
    { stream, offset: Offset.first(), consumerRef: 'reader' }, handle)));
  assert.deepEqual(bodies(messages), texts(2000));
  const consumer = await declared;
  await consumer.storeOffset(messages.at(-1).offset);
  assert.equal(await consumer.queryOffset(), 1999n);
}

async function readsCompressedBatches(client) {
  const stream = 'js-batches';
  await client.createStream({ stream });
  const publisher = await client.declarePublisher({ stream });
  await publisher.sendSubEntries(
    texts(50).map((text) => ({ content: Buffer.from(text) })), CompressionType.Gzip);
  const messages = await receive(50, (handle) => client.declareConsumer(
    { stream, offset: Offset.first() }, handle));
  assert.deepEqual(bodies(messages), texts(50));
}

async function sharesASuperStream(client) {
  const superStream = 'js-super';
  await client.createSuperStream({ streamName: superStream }, undefined, 3);
  const publisher = await client.declareSuperStreamPublisher(
    { superStream }, (content) => content.toString());
  for (const text of texts(300)) await publisher.send(Buffer.from(text), {});
  const messages = await receive(300, (handle) => client.declareSuperStreamConsumer(
    { superStream, consumerRef: 'group' }, handle));
  assert.deepEqual(bodies(messages).sort(), texts(300).sort());
}

async function main() {
  const client = await connect({
    hostname, port: Number(port), username: 'guest', password: 'guest', vhost: '/',
  });
  await deduplicatesAndTracks(client);
  await readsCompressedBatches(client);
  await sharesASuperStream(client);
  await client.close();
  console.log('all is well');
  process.exit(0);
}

main();
