// Listing and cancelling delayed messages. Leaves the cluster as it found it.
import assert from 'node:assert/strict';

import { launch, logIn, SLOW } from './browser.mjs';
import { ask, checkLayout, finish, go, test } from './harness.mjs';

const MARKUP = '<img src=x onerror=alert(1)>';
const PATH = 'exchanges/%2F/reminders';

async function main() {
  const browser = await launch();
  const page = await browser.newPage();
  page.setDefaultTimeout(20000 * SLOW);
  await ask('PUT', PATH, { type: 'x-delayed-message', arguments: { 'x-delayed-type': 'fanout' } });
  await ask('PUT', 'queues/%2F/reminders', { durable: true });
  await ask('POST', 'bindings/%2F/e/reminders/q/reminders', {});
  for (let i = 0; i < 21; i++) {
    await ask('POST', `${PATH}/publish`, {
      routing_key: 'key',
      properties: { message_id: i < 20 ? `order-${i}` : MARKUP, headers: { 'x-delay': 3600000 } },
      payload: 'order',
      payload_encoding: 'string',
    });
  }
  await logIn(page);
  await go(page, PATH);
  const button = (name, within = page) => within.getByRole('button', { name, exact: true });
  const row = (text) => page.getByRole('row').filter({ hasText: text });

  await test('delayed messages are listed in pages, and their ids stay text', async () => {
    await button('List').click();
    await row('order-19').waitFor();
    await checkLayout('delayed-messages', page.locator('main'));
    await button('Next').click();
    assert.match(await row(MARKUP).innerText(), /key[^]*5 B/);
  });
  await test('a delayed message is found by its id and cancelled', async () => {
    await page.getByLabel('With message id').fill('order-7');
    await button('List').click();
    await button('Cancel message', row('order-7')).click();
    await button('Cancel message', page.getByRole('dialog')).click();
    await page.getByText('No delayed messages.').waitFor();
    assert.equal(JSON.parse(await ask('GET', `${PATH}/delayed`)).messages_delayed, 20);
  });

  await ask('DELETE', 'queues/%2F/amq.delayed.reminders/contents');
  await ask('DELETE', PATH);
  await ask('DELETE', 'queues/%2F/reminders');
  await finish(browser);
}

main();
