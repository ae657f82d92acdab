// Why a queue is stuck, on its page and on the overview. Leaves the cluster as it found it.
import assert from 'node:assert/strict';

import { happens, launch, logIn, nodes, SLOW } from './browser.mjs';
import { ask, checkLayout, finish, go, setStalledAfter, test } from './harness.mjs';

const FULL = 'full <img src=x>';

const publish = (exchange, key) =>
  ask('POST', `exchanges/stuck/${exchange}/publish`, {
    routing_key: key,
    properties: {},
    payload: 'x',
    payload_encoding: 'string',
  });

async function setUp() {
  await ask('PUT', 'vhosts/stuck', {});
  await ask('PUT', 'queues/stuck/empty', {});
  await ask('PUT', 'queues/stuck/held', { node: nodes[0].name });
  for (let i = 0; i < 8; ++i) await publish('amq.default', 'held');
  await happens('hold 3 stuck');
  await ask('PUT', `queues/stuck/${encodeURIComponent(FULL)}`, {
    arguments: { 'x-max-length': 1, 'x-overflow': 'reject-publish' },
  });
  await publish('amq.default', FULL);
  await ask('PUT', 'users/stuck', { password: 'guest', tags: 'management' });
  await ask('PUT', 'permissions/stuck/stuck', { configure: '', write: '', read: '.*' });
}

async function open(browser, user) {
  const page = await browser.newPage();
  page.setDefaultTimeout(20000 * SLOW);
  await setStalledAfter(page, 1);
  await logIn(page, nodes[1].url, user);
  return page;
}

const status = (page) => page.getByRole('list', { name: 'Queue status' });
const trouble = (page, title) => page.locator('.trouble', { hasText: title });

async function testQueuePage(page) {
  await test("a queue's page names the client that holds its messages", async () => {
    await go(page, 'queues/stuck/held');
    await status(page).getByText(/^invoice-worker-7 has held its 5 of 5 messages for /).waitFor();
    const cell = (title) => page.locator(`[aria-label=Consumers] td[data-title="${title}"]`);
    assert.equal(await cell('Client').textContent(), 'invoice-worker-7');
    assert.equal(await cell('Unacked').textContent(), '5');
    assert.match(await cell('Oldest unacked').textContent(), /^\d+ (s|min)$/);
    await page.setViewportSize({ width: 900, height: 800 });
    await page.waitForFunction(() => document.documentElement.scrollWidth <= innerWidth);
    await checkLayout('queue-held', page.locator('main'));
    await status(page).getByRole('link', { name: 'Show connection' }).click();
    await page.getByRole('heading', { name: 'Connection invoice-worker-7' }).waitFor();
  });

  await test('a healthy queue has no warning', async () => {
    await go(page, 'queues/stuck/empty');
    await status(page).getByText('The queue is empty').waitFor();
    assert.equal(await status(page).locator('.warn').count(), 0);
  });
}

async function testOverview(page) {
  await test('the overview lists stuck queues and unroutable publishes', async () => {
    await assert.rejects(publish('amq.default', FULL));
    await publish('amq.direct', '<img src=y>');
    await go(page, '');
    const stuck = trouble(page, 'not draining or not accepting');
    await stuck.getByText(/^held in stuck – invoice-worker-7 has held/).waitFor();
    // "At risk" takes precedence while a mirror of the busy queue `emails` is held back.
    const headline = /\d+ of \d+ queues (need attention|(is|are) at risk)$/;
    await page.getByRole('heading', { name: headline, level: 1 }).waitFor();
    const unroutable = trouble(page, 'unroutable messages');
    await unroutable.getByText(/^amq.direct in stuck .*<img src=y>/).waitFor();
    await checkLayout('overview-stuck', page.locator('main'));
    await stuck.getByRole('link', { name: FULL }).click();
    await status(page).locator('.warn', { hasText: /reject/ }).waitFor();
    await checkLayout('queue-full', status(page));
  });
}

async function main() {
  await setUp();
  const browser = await launch();
  const page = await open(browser, 'guest');
  await testQueuePage(page);
  await testOverview(page);

  await test("a user without the monitoring tag does not see another's client name", async () => {
    const other = await open(browser, 'stuck');
    await other.getByRole('heading', { name: '2 of 3 queues need attention' }).waitFor();
    await other.getByRole('link', { name: 'held in stuck' }).click();
    await status(other).getByText('has held its 5 of 5 messages').waitFor();
    await other.getByRole('table', { name: 'Consumers' }).waitFor();
    assert.doesNotMatch(await other.locator('main').textContent(), /invoice-worker-7/);
  });

  await ask('DELETE', 'vhosts/stuck');
  await ask('DELETE', 'users/stuck');
  await finish(browser);
}

main();
