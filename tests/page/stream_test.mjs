// Adding a stream, and its page. Leaves the cluster as it found it.
import assert from 'node:assert/strict';

import { happens, launch, logIn, SLOW } from './browser.mjs';
import { ask, checkLayout, finish, go, test, until } from './harness.mjs';

const PATH = 'queues/logs/events';
const read = async () => JSON.parse(await ask('GET', PATH));

async function main() {
  const browser = await launch();
  const page = await browser.newPage();
  page.setDefaultTimeout(20000 * SLOW);
  await ask('PUT', 'vhosts/logs', {});
  await logIn(page);
  const dialog = page.getByRole('dialog');
  const section = (name) => page.getByRole('region', { name, exact: true });

  await test('a stream is added with its retention', async () => {
    await go(page, 'queues?vhost=logs');
    await page.getByRole('button', { name: 'Add a queue' }).click();
    await dialog.getByLabel('Name', { exact: true }).fill('events');
    await dialog.getByLabel('Type').selectOption('stream');
    await dialog.getByLabel('Maximum age').fill('7D');
    await dialog.getByLabel('Maximum size').fill('1000000');
    assert.equal(await dialog.getByLabel('Auto-delete').count(), 0);
    await dialog.getByRole('button', { name: 'Add' }).click();
    await dialog.waitFor({ state: 'detached' });
    assert.deepEqual((await read()).arguments, {
      'x-queue-type': 'stream',
      'x-max-age': '7D',
      'x-max-length-bytes': 1000000,
    });
  });
  await test('its page has offsets and lag, and nothing that removes messages', async () => {
    const message = { routing_key: 'events', properties: {}, payload_encoding: 'string' };
    for (let i = 0; i < 9; ++i) {
      await ask('POST', 'exchanges/logs/amq.default/publish', { ...message, payload: 'x' });
    }
    await happens('read 2');
    await go(page, PATH);
    const shows = (name, pattern) =>
      until(`${name} shows ${pattern}`, async () => pattern.test(await section(name).innerText()));
    await shows('Stream', /First offset\s+0\s+Last offset\s+8\s[^]*7D or [^]*consumer lag\s+6/);
    await shows('Consumers', /Next offset\s+Offset lag[^]*\s2\s+2\s+3\s+6\s/);
    await shows('Stored offsets', /<img src=x>\s+0\s+8/);
    assert.equal(await page.getByRole('button', { name: /^(Purge|Move|Get)/ }).count(), 0);
    await checkLayout('stream', page.locator('main'));
  });
  await test('its retention is edited', async () => {
    await page.getByRole('button', { name: 'Edit arguments' }).click();
    await dialog.getByLabel('Maximum age').fill('');
    await dialog.getByLabel('Segment size').fill('50000');
    await dialog.getByRole('button', { name: 'Save' }).click();
    await dialog.waitFor({ state: 'detached' });
    assert.deepEqual((await read()).arguments, {
      'x-queue-type': 'stream',
      'x-max-length-bytes': 1000000,
      'x-stream-max-segment-size-bytes': 50000,
    });
  });

  await ask('DELETE', 'vhosts/logs');
  await finish(browser);
}

main();
