// Browsing, redriving and moving messages, and changing a queue's arguments. Leaves the cluster as
// it found it.
import assert from 'node:assert/strict';

import { launch, logIn, nodes, SLOW } from './browser.mjs';
import { ask, checkLayout, finish, go, test, until } from './harness.mjs';

const MARKUP = '<img src=x onerror=alert(1)>';
const PARKED = `parked ${MARKUP}`;
const DEAD_LETTERS = { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'orders.dead' };

let page;
const pathOf = (queue) => `queues/moves/${encodeURIComponent(queue)}`;
const read = async (path) => JSON.parse(await ask('GET', path));
const browse = async (queue) => (await read(`${pathOf(queue)}/messages?count=99`)).messages;
const payloads = async (queue) => (await browse(queue)).map(({ payload }) => payload);
const order = (number) => `{"order": ${number}}`;
const orders = (from, to) => Array.from({ length: to - from }, (_, i) => order(from + i));
const button = (name, scope = page) => scope.getByRole('button', { name, exact: true });
const section = (name) => page.getByRole('region', { name, exact: true });
const dialog = () => page.getByRole('dialog');
const latestMove = () => page.getByRole('table', { name: 'Moves' }).locator('tbody tr').first();

async function visit(queue) {
  await go(page, pathOf(queue));
  await page.reload();
}

const publish = (queue, payload) =>
  ask('POST', 'exchanges/moves/amq.default/publish', {
    routing_key: queue,
    properties: { content_type: 'application/json' },
    payload,
    payload_encoding: 'string',
  });

async function reject(queue, count) {
  const before = (await browse('orders.dead')).length;
  const get = { count, ackmode: 'reject_requeue_false', encoding: 'auto' };
  await ask('POST', `${pathOf(queue)}/get`, get);
  await until('dead letters', async () => (await browse('orders.dead')).length === before + count);
}

async function submit(name, fields) {
  for (const [label, value] of Object.entries(fields))
    await dialog().getByLabel(label, { exact: true }).fill(value);
  await button(name, dialog()).click();
}

async function testBrowsing() {
  await test('a queue is browsed page by page and stays as it was', async () => {
    const before = await browse('orders.dead');
    await visit('orders.dead');
    await button('Browse').click();
    await page.getByText('Messages 1 to 10 of 25 ready').waitFor();
    assert.ok(await button('Previous').isDisabled());
    await page.locator('.browsed summary').nth(1).click();
    await page.getByRole('table', { name: 'x-death' }).getByText('rejected').waitFor();
    await checkLayout('browse', section('Browse messages'));
    for (const [name, text] of [
      ['Next', '11 to 20'],
      ['Next', '21 to 25'],
      ['Previous', '11 to 20'],
    ]) {
      await button(name).click();
      await page.getByText(`Messages ${text} of 25 ready`).waitFor();
      assert.equal(await button('Next').isDisabled(), text === '21 to 25');
    }
    assert.deepEqual(await page.locator('.browsed summary code').allTextContents(), orders(9, 19));
    assert.deepEqual(await browse('orders.dead'), before);
  });
}

async function testMoving() {
  await test('dead letters are redriven, and those that stay are reported', async () => {
    await visit('orders.dead');
    await button('Redrive').click();
    await checkLayout('redrive', dialog());
    await submit('Redrive', {});
    await latestMove().getByText('Finished').waitFor();
    await latestMove().getByText('22 of 25').waitFor();
    await latestMove().getByText('1 kept: no x-death header names a queue').waitFor();
    await latestMove().getByText("2 kept: queue 'retired' does not exist").waitFor();
    assert.deepEqual(await payloads('orders'), orders(0, 22));
    assert.deepEqual(await payloads('orders.dead'), [MARKUP, ...orders(22, 24)]);
  });
  await test('the first messages are moved, and a wrong destination is refused', async () => {
    await visit('orders.dead');
    await button('Move').click();
    await submit('Move', { 'Destination queue': 'park' });
    await dialog().getByText("no queue 'park'").waitFor();
    await dialog().locator('option[value^=parked]').waitFor({ state: 'attached' });
    await checkLayout('move', dialog());
    await submit('Move', { 'Destination queue': PARKED, Limit: '2' });
    await latestMove().getByRole('link', { name: PARKED }).waitFor();
    await latestMove().getByText('Finished').waitFor();
    assert.deepEqual(await payloads(PARKED), [MARKUP, order(22)]);
    assert.deepEqual(await payloads('orders.dead'), [order(23)]);
    await checkLayout('moves', page.locator('main'));
  });
}

async function testStopping() {
  await test('a running move is still shown after a reload, and can be stopped', async () => {
    const limit = (absolute) => ask('PUT', `nodes/${nodes[1].name}/disk-free-limit`, { absolute });
    await visit('orders');
    await limit(1e15);
    try {
      await button('Redrive').click();
      await submit('Redrive', {});
      await latestMove().waitFor();
      await page.reload();
      await latestMove().getByText('Blocked by a resource alarm').waitFor();
      assert.ok(await button('Move').isDisabled());
      await checkLayout('blocked', section('Move messages'));
      await button('Stop').click();
      await latestMove().getByText('Cancelled').waitFor();
    } finally {
      await limit(5e7);
    }
  });
}

async function testArguments() {
  const state = () => read(pathOf('orders'));
  const edit = async () => {
    await visit('orders');
    await button('Edit arguments').click();
  };
  await test('the argument form changes only what was edited', async () => {
    const declared = (await state()).arguments;
    await edit();
    await submit('Save', {});
    await dialog().waitFor({ state: 'hidden' });
    assert.equal((await state()).former_arguments, undefined);
    await edit();
    await submit('Save', { 'Maximum length': '-1' });
    await dialog().getByText('value_negative').waitFor();
    await dialog().getByLabel('Overflow').selectOption('reject-publish');
    await dialog().getByLabel('Mirroring').selectOption('all');
    await checkLayout('arguments', dialog());
    await submit('Save', {
      'Maximum length': '500',
      'Message TTL (ms)': '',
      'Dead-letter routing key': '123',
    });
    await page.getByText('Former arguments').first().waitFor();
    await dialog().waitFor({ state: 'hidden' });
    assert.deepEqual((await state()).arguments, {
      'x-dead-letter-exchange': '',
      'x-dead-letter-routing-key': '123',
      'x-ha-policy': 'all',
      'x-max-length': 500,
      'x-overflow': 'reject-publish',
    });
    assert.deepEqual((await state()).former_arguments, [declared]);
    await page.getByText('Former arguments (still accepted)').waitFor();
    await checkLayout('details', section('Details'));
  });
  await test('former arguments are forgotten on request', async () => {
    await edit();
    await dialog().getByLabel('Refuse clients').check();
    await submit('Save', {});
    await page.getByText('Arguments changed.').waitFor();
    assert.equal((await state()).former_arguments, undefined);
  });
}

async function testFeatures() {
  const state = () => read(pathOf('keyed'));
  const openFeatures = () => dialog().getByText('Retries, groups and deduplication').click();
  await test('a queue is declared with groups and deduplication, and shows them', async () => {
    await go(page, 'queues');
    await button('Add a queue').click();
    await dialog().getByLabel('Virtual host').selectOption('moves');
    await openFeatures();
    await dialog().getByLabel('Drop duplicates').selectOption('yes');
    await checkLayout('feature fields', dialog());
    await submit('Add', { Name: 'keyed', 'Group header': '123', 'Keys to remember': '5' });
    await dialog().waitFor({ state: 'hidden' });
    assert.deepEqual((await state()).arguments, {
      'x-cache-size': 5,
      'x-message-deduplication': true,
      'x-message-group-header': '123',
    });
    await visit('keyed');
    await section('Details').getByText('0 active, 0 blocked with 0 messages').waitFor();
    await section('Details').getByText('Duplicates dropped').waitFor();
  });
  await test('the argument form adds retries and keeps the other features', async () => {
    const before = (await state()).arguments;
    await button('Edit arguments').click();
    await dialog().getByLabel('Delay retries of').selectOption('all');
    await submit('Save', { 'First delay (ms)': '100', Jitter: '0.5' });
    await dialog().waitFor({ state: 'hidden' });
    assert.deepEqual((await state()).arguments, {
      ...before,
      'x-delayed-retry-type': 'all',
      'x-delayed-retry-min': 100,
      'x-delayed-retry-jitter': 0.5,
    });
  });
  await test('waiting retries and the limits that hold messages back are shown', async () => {
    const rows = ['Waiting for a retry', 'Limit of waiting retries', 'Look-ahead'];
    const row = (name) => section('Details').getByText(name, { exact: true });
    for (const name of rows) assert.equal(await row(name).count(), 0, name);
    const held = { messages_delayed: 12, retry_limit_reached: true, look_ahead_exhausted: true };
    const json = { ...(await state()), ...held };
    const path = /\/api\/queues\/moves\/keyed(\?|$)/;
    await page.route(path, (route) => route.fulfill({ json }));
    await visit('keyed');
    for (const name of rows) await row(name).waitFor();
    await page.unroute(path);
    await visit('keyed');
  });
  await test('a queue is paused and resumed', async () => {
    await button('Pause').click();
    await page.getByText('The queue is paused').waitFor();
    assert.equal((await state()).state, 'paused');
    await button('Resume').click();
    await button('Pause').waitFor();
    assert.equal((await state()).state, 'running');
  });
  await test('the policy form has the keys of the features', async () => {
    await go(page, 'policies');
    await button('Add a policy').click();
    await dialog().getByLabel('Virtual host').selectOption('moves');
    await openFeatures();
    await submit('Save', { Name: 'keyed', Pattern: '^keyed', 'Group header': 'tenant' });
    await dialog().waitFor({ state: 'hidden' });
    const { definition } = await read('policies/moves/keyed');
    assert.deepEqual(definition, { 'message-group-header': 'tenant' });
  });
}

async function main() {
  const browser = await launch();
  page = await browser.newPage();
  page.setDefaultTimeout(20000 * SLOW);
  await ask('PUT', 'vhosts/moves', {});
  for (const queue of ['orders.dead', PARKED]) await ask('PUT', pathOf(queue), { durable: true });
  const declared = { durable: true, arguments: { ...DEAD_LETTERS, 'x-message-ttl': 3600000 } };
  await publish('orders.dead', MARKUP);
  for (const [queue, from, to] of [
    ['orders', 0, 22],
    ['retired', 22, 24],
  ]) {
    await ask('PUT', pathOf(queue), declared);
    for (const payload of orders(from, to)) await publish(queue, payload);
    await reject(queue, to - from);
  }
  await ask('DELETE', pathOf('retired'));
  await logIn(page);

  await testBrowsing();
  await testMoving();
  await testStopping();
  await testArguments();
  await testFeatures();

  await ask('DELETE', 'vhosts/moves');
  await finish(browser);
}

main();
