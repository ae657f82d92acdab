// Restoring and discarding deleted queues. Leaves the cluster as it found it.
import assert from 'node:assert/strict';

import { launch, logIn, SLOW } from './browser.mjs';
import { ask, checkLayout, finish, go, test, until } from './harness.mjs';

const MARKUP = '<img src=x onerror=alert(1)>';

const pathOf = (queue) => `queues/kept/${encodeURIComponent(queue)}`;
const read = async (path) => JSON.parse(await ask('GET', path));
const kept = async () => (await read('deleted-queues/kept')).length;

async function fillAndDelete(queue) {
  await ask('PUT', pathOf(queue), { durable: true });
  await ask('POST', 'exchanges/kept/amq.default/publish', {
    routing_key: queue,
    properties: { delivery_mode: 2 },
    payload: 'order',
    payload_encoding: 'string',
  });
  await ask('DELETE', pathOf(queue));
}

async function main() {
  const browser = await launch();
  const page = await browser.newPage();
  page.setDefaultTimeout(20000 * SLOW);
  await ask('PUT', 'vhosts/kept', {});
  for (const queue of [MARKUP, 'unwanted']) await fillAndDelete(queue);
  await until('both are listed', async () => (await kept()) === 2);
  await logIn(page);
  await go(page, 'deleted-queues?vhost=kept');
  const row = (text) => page.getByRole('row').filter({ hasText: text });
  const confirm = async (queue, name) => {
    await row(queue).getByRole('button', { name }).click();
    await page.getByRole('dialog').getByRole('button', { name }).click();
  };

  await test('a deleted queue is listed with its cause, and its name stays text', async () => {
    assert.match(await row(MARKUP).innerText(), /Deleted by an operator\s+1\s+5 B/);
    await checkLayout('deleted-queues', page.locator('main'));
  });
  await test('a deleted queue is restored', async () => {
    await confirm(MARKUP, 'Restore');
    await until('it is restored', async () => (await kept()) === 1);
    const { messages } = await read(`${pathOf(MARKUP)}/messages`);
    assert.equal(messages[0].payload, 'order');
  });
  await test('a deleted queue is discarded', async () => {
    await confirm('unwanted', 'Discard');
    await page.getByText('No messages of deleted queues are kept.').waitFor();
    assert.equal(await kept(), 0);
  });

  await ask('DELETE', `${pathOf(MARKUP)}/contents`);
  await ask('DELETE', 'vhosts/kept');
  await finish(browser);
}

main();
