// Who uses what: the queue list's marks and columns, usage, holds, consumers and the log. Leaves
// the cluster as it found it.
import assert from 'node:assert/strict';

import { happens, launch, logIn, nodes, SLOW } from './browser.mjs';
import { ask, checkLayout, finish, go, setStalledAfter, test, until } from './harness.mjs';

const LARGE = 'large <img src=x>';
const MIB = 1 << 20;

const publish = (key, size = 1) =>
  ask('POST', 'exchanges/tenant/amq.default/publish', {
    routing_key: key,
    properties: { delivery_mode: 2 },
    payload: 'x'.repeat(size),
    payload_encoding: 'string',
  });

async function setUp() {
  await ask('PUT', 'vhosts/tenant', {});
  await ask('PUT', 'users/tenant', { password: 'guest', tags: 'management' });
  await ask('PUT', 'permissions/tenant/tenant', { configure: '', write: '', read: '.*' });
  for (const name of [LARGE, 'held', 'idle']) {
    await ask('PUT', `queues/tenant/${encodeURIComponent(name)}`, { durable: true });
  }
  await ask('PUT', 'queues/tenant/expiring', { arguments: { 'x-message-ttl': 0 } });
  for (let i = 0; i < 8; ++i) await publish('held');
  await publish(LARGE, 2 * MIB);
  await happens('hold 3 tenant');
  await happens('retain 1');
}

async function open(browser, user) {
  const page = await browser.newPage();
  page.setDefaultTimeout(20000 * SLOW);
  await setStalledAfter(page, 1);
  await logIn(page, nodes[1].url, user);
  return page;
}

const table = (page, name) => page.getByRole('table', { name, exact: true });
const rowOf = (page, name, text) => table(page, name).locator('tbody tr', { hasText: text });
const cell = (row, title) => row.locator(`td[data-title="${title}"]`);

async function testQueueList(page) {
  await test('the queue list marks queues that need attention, and sorts by size', async () => {
    await publish('expiring');
    await go(page, 'queues?vhost=tenant');
    await rowOf(page, 'Queues', 'expiring').getByText('discarding messages').waitFor();
    await rowOf(page, 'Queues', /^held/).getByText('consumer stalled').waitFor();
    assert.equal(await rowOf(page, 'Queues', 'idle').locator('.attention').count(), 0);
    assert.equal(await cell(rowOf(page, 'Queues', 'idle'), 'Ack').textContent(), '0/s');
    await page.getByRole('button', { name: 'Size' }).click();
    await cell(rowOf(page, 'Queues', '').first(), 'Size').getByText('2 MiB').waitFor();
    await checkLayout('queues-marked', page.locator('body'));
  });

  await test('a queue of MQTT wants the replicas that it has', async () => {
    await rowOf(page, 'Queues', 'amq.mqtt.retained').getByText('3 of 3').waitFor();
  });

  await test('the overview lists a queue that loses messages', async () => {
    await publish('expiring');
    await go(page, '');
    const trouble = page.locator('.trouble', { hasText: 'losing messages' });
    await trouble.getByText(/^expiring in tenant – The queue has discarded 2 messages/).waitFor();
  });
}

async function testConsumers(page, tenant) {
  await test('the consumers page lists consumers and unacknowledged messages', async () => {
    await go(page, 'consumers');
    const held = rowOf(page, 'Unacknowledged messages', 'held in tenant');
    assert.equal(await cell(held, 'Messages').textContent(), '5');
    assert.equal(await rowOf(page, 'Unacknowledged messages', 'amq.mqtt').count(), 0);
    await rowOf(page, 'Consumers', 'billing').waitFor();
    await checkLayout('consumers', page.locator('body'));
    await page.getByLabel('Filter by tag, queue or client').fill('WORKER-7');
    await rowOf(page, 'Consumers', 'billing').waitFor({ state: 'detached' });
    assert.equal(await cell(rowOf(page, 'Consumers', 'worker-7'), 'Unacked').textContent(), '5');
    await cell(held, 'Connection').getByRole('link').click();
    await page.getByRole('heading', { name: 'Connection invoice-worker-7' }).waitFor();
  });

  await test("a user sees that messages are unacknowledged, but not another's client", async () => {
    await go(tenant, 'consumers');
    const held = rowOf(tenant, 'Unacknowledged messages', 'held in tenant');
    assert.equal(await cell(held, 'Connection').textContent(), '–');
    assert.doesNotMatch(await tenant.locator('main').textContent(), /invoice-worker-7|billing/);
  });
}

async function testUsage(page, tenant) {
  await test('the usage page ranks by disk and by load', async () => {
    await go(page, 'usage');
    const first = (name) => rowOf(page, name, '').first();
    await first('Queues by usage').getByText(LARGE).waitFor();
    await first('Virtual hosts by usage').getByText('tenant').waitFor();
    await page.getByText('No queue is held.').waitFor();
    await page.getByLabel('Rank by').selectOption('load');
    await first('Queues by usage').getByText('emails').waitFor();
  });

  await test('a new disk limit holds publishers, and all pages say so', async () => {
    await go(page, 'limits');
    await page.getByRole('button', { name: 'Add a virtual host limit' }).click();
    const dialog = page.getByRole('dialog');
    await dialog.getByLabel('Virtual host', { exact: true }).selectOption('tenant');
    await dialog.getByLabel('Limit', { exact: true }).selectOption('max-disk-bytes');
    await dialog.getByLabel('Value').fill(String(MIB));
    await dialog.getByRole('button', { name: 'Save' }).click();
    await rowOf(page, 'Virtual host limits', 'max-disk-bytes').getByText('1 MiB').waitFor();
    await until('a hold', async () => JSON.parse(await ask('GET', 'usage')).holds.length > 0);

    await go(tenant, '');
    const trouble = tenant.locator('.trouble', { hasText: 'Some publishers are held' });
    await trouble.getByText(/max-disk-bytes is 1\.0 MiB/).first().waitFor();
    await checkLayout('overview-held', tenant.locator('body'));
    await go(tenant, 'queues');
    await rowOf(tenant, 'Queues', LARGE).getByText('publishers held').waitFor();
    await go(tenant, 'usage');
    const hold = rowOf(tenant, 'Held publishers', 'All queues in tenant');
    assert.equal(await cell(hold, 'Limit').textContent(), '1 MiB allowed');
    const vhosts = rowOf(tenant, 'Virtual hosts by usage', '');
    assert.equal(await vhosts.count(), 1);
    assert.match(await cell(vhosts, 'Disk limit').textContent(), /^2\d\d% of 1 MiB$/);
    await checkLayout('usage', tenant.locator('body'));
  });
}

async function main() {
  await setUp();
  const browser = await launch();
  const page = await open(browser, 'guest');
  const tenant = await open(browser, 'tenant');
  await testQueueList(page);
  await testConsumers(page, tenant);
  await testUsage(page, tenant);

  await test('only an administrator has the log', async () => {
    await page.getByRole('link', { name: 'Log', exact: true }).click();
    await page.getByLabel('Filter lines').fill('large');
    const lines = page.getByRole('list', { name: 'Log lines' }).getByRole('listitem');
    await lines.filter({ hasText: '[audit]' }).first().waitFor();
    await lines.filter({ hasNotText: /large/i }).first().waitFor({ state: 'detached' });
    await checkLayout('log', page.locator('body'));
    assert.equal(await tenant.getByRole('link', { name: 'Log', exact: true }).count(), 0);
  });

  await ask('DELETE', 'vhosts/tenant');
  await ask('DELETE', 'users/tenant');
  await finish(browser);
}

main();
