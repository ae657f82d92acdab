// What an operator does with the page. One line a case, as all tests print them.
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';

import { happens, launch, logIn, nodes, SLOW } from './browser.mjs';
import { ask, checkLayout, finish, go, setStalledAfter, test, until } from './harness.mjs';

const startedAt = Date.now();
const browser = await launch();
const requests = new Set();
const complaints = [];

async function open(options = {}) {
  const page = await (await browser.newContext(options)).newPage();
  page.setDefaultTimeout(20000 * SLOW);
  // Most queues here have messages and no consumer, for as long as the earlier scripts took.
  await setStalledAfter(page.context(), 86400);
  page.on('request', (request) => requests.add(new URL(request.url()).origin));
  page.on('pageerror', (error) => complaints.push(error.stack));
  page.on('console', (message) => message.type() === 'error' && complaints.push(message.text()));
  return page;
}

const heading = (page, name) => page.getByRole('heading', { name, level: 1 }).waitFor();

const page = await open();

await test('a wrong password is refused in words', async () => {
  await page.goto(nodes[1].url);
  await page.getByLabel('User').fill('guest');
  await page.getByLabel('Password').fill('wrong');
  await page.getByRole('button', { name: 'Log in' }).click();
  await page.getByText('Login failed: wrong username or password.').waitFor();
  // The browser's own word on the 401.
  assert.match(complaints.splice(0).join(), /^[^,]*401[^,]*$/);
});

await test('who logs in sees whether the queues are safe, until the log-out', async () => {
  await logIn(page);
  await heading(page, 'All queues are healthy');
  await page.reload();
  await heading(page, 'All queues are healthy');
  await page.getByRole('button', { name: 'Log out' }).click();
  await page.getByLabel('Password').waitFor();
  await page.reload();
  await page.getByLabel('Password').waitFor();
  await logIn(page);
});

await test('the list of queues is filtered, sorted and cut into pages', async () => {
  const rows = page.getByRole('table', { name: 'Queues' }).getByRole('row');
  await go(page, 'queues');
  await page.getByText('Page 1 of 3').waitFor();
  await page.getByRole('button', { name: 'Next' }).click();
  await page.getByText('Page 2 of 3').waitFor();
  await page.getByLabel('Filter by name').fill('payments');
  await page.getByText('2 of 127').waitFor();
  await page.getByRole('button', { name: 'Ready' }).click();
  await page
    .getByRole('columnheader', { name: 'Ready', exact: false })
    .and(page.locator('[aria-sort=descending]'))
    .waitFor();
  await rows.nth(1).getByText('payments.retry').waitFor();
});

await test('a queue shows its ring', async () => {
  await go(page, 'queues/%2F/orders');
  const ring = page.getByRole('img', { name: /^Replicas/ });
  const [master, ...slaves] = nodes.map(({ name }) => name);
  await ring.waitFor();
  const said = await ring.getAttribute('aria-label');
  assert.ok(said.includes(`${master}: master, synchronised`), said);
  for (const slave of slaves) assert.ok(said.includes(`${slave}: mirror, synchronised`), said);
});

await test('the list of nodes shows the version of each node that reports one', async () => {
  const json = JSON.parse(await ask('GET', 'nodes'));
  json.forEach((node, i) => (node.product_version = ['1.2.3', '1.3.0'][i]));
  const path = (url) => url.pathname === '/api/nodes';
  await page.route(path, (route) => route.fulfill({ json }));
  await go(page, 'nodes');
  await page.getByRole('cell', { name: '1.2.3', exact: true }).waitFor();
  const versions = await page.locator('td[data-title=Version]').allTextContents();
  assert.deepEqual(versions, ['1.2.3', '1.3.0', '–']);
  await page.unroute(path);
});

await test('a queue is made, and its name stays text', async () => {
  const name = '<img src=x onerror=alert(1)>';
  await go(page, 'queues');
  await page.getByRole('button', { name: 'Add a queue' }).click();
  await page.getByRole('dialog').getByLabel('Name').fill(name);
  await page.keyboard.press('Enter');
  await page.getByText(`Queue ${name} added.`).waitFor();
  await go(page, `queues/%2F/${encodeURIComponent(name)}`);
  await heading(page, `Queue ${name}`);
  assert.equal(await page.locator('main img').count(), 0);
});

await test('messages are published and got', async () => {
  await go(page, 'queues/%2F/worker.000');
  await page.getByLabel('Payload', { exact: true }).fill('<b>bold</b>');
  await page.getByRole('button', { name: 'Publish' }).click();
  await page.getByText('Message published.').waitFor();
  await page.getByRole('button', { name: 'Get messages', exact: true }).click();
  await page.locator('pre', { hasText: '<b>bold</b>' }).waitFor();
});

await test('a policy that is made with the form mirrors its queues', async () => {
  await go(page, 'policies');
  await page.getByRole('button', { name: 'Add a policy' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('Name', { exact: true }).fill('two');
  await dialog.getByLabel('Pattern').fill('^thumbnails');
  await dialog.getByLabel('HA mode').selectOption('exactly');
  await dialog.getByLabel('Number of replicas').fill('2');
  await dialog.getByRole('button', { name: 'Save' }).click();
  await page.getByText('Policy two saved.').waitFor();
  await go(page, 'queues/%2F/thumbnails');
  await page.getByText('2 of 2 replicas synchronised').waitFor();
});

await test('copies that wait are synchronised, and one of them is made the master', async () => {
  await ask('PUT', 'policies/%2F/by-hand', {
    pattern: '^worker.000$',
    definition: { 'ha-mode': 'all', 'ha-sync-mode': 'manual' },
  });
  await go(page, 'queues/%2F/worker.000');
  await page.getByText('1 of 3 replicas synchronised').waitFor();
  await page.getByRole('button', { name: 'Synchronise', exact: true }).click();
  await page.getByText('3 of 3 replicas synchronised').waitFor();
  const row = page.getByRole('row', { name: nodes[2].name });
  await row.getByRole('button', { name: 'Promote to master' }).click();
  await row.getByRole('cell', { name: 'master', exact: true }).waitFor();
});

await test('a sync that is under way can be stopped', async () => {
  // A real one is over before anybody can click.
  const queue = JSON.parse(await ask('GET', 'queues/%2F/worker.000'));
  const path = (url) => url.pathname === '/api/queues/%2F/worker.000';
  const json = { ...queue, state: 'syncing', synchronised_slave_nodes: [], sync_messages: 0 };
  // A mirror that fetches older messages has no lag figures.
  json.replica_lag = [];
  await page.route(path, (route) => route.fulfill({ json }));
  const [request] = await Promise.all([
    page.waitForRequest(/worker\.000\/actions$/),
    page.getByRole('button', { name: 'Cancel synchronisation' }).click(),
  ]);
  assert.deepEqual(request.postDataJSON(), { action: 'cancel_sync' });
  await page.getByText('Synchronisation cancelled.').waitFor();
  await page.unroute(path);
});

await test('definitions go up and down unchanged, and what is left out is said', async () => {
  const exact = '"large":9007199254740993';
  const exchange = (name, type) =>
    `{"vhost":"/","name":"${name}","type":"${type}","durable":true,"arguments":{${exact}}}`;
  const exchanges = `[${exchange('kept', 'direct')},${exchange('left-out', 'x-unknown')}]`;
  await go(page, 'definitions');
  await page.getByLabel('Definitions file').setInputFiles({
    name: 'definitions.json',
    mimeType: 'application/json',
    buffer: Buffer.from(`{"exchanges":${exchanges}}`),
  });
  await page.getByRole('button', { name: 'Upload' }).click();
  await page.getByText("exchange 'left-out'").waitFor();
  assert.match(complaints.splice(0).join(), /^[^,]*400[^,]*$/);
  const download = page.waitForEvent('download');
  await page.getByRole('button', { name: 'Download' }).click();
  assert.ok((await readFile(await (await download).path(), 'utf8')).includes(exact));
});

await test('a user who is edited keeps the tags that the page does not know', async () => {
  await ask('PUT', 'users/team', { password: 'guest', tags: 'impersonator' });
  await go(page, 'users');
  await page.getByRole('row', { name: 'team' }).getByRole('button', { name: 'Edit' }).click();
  await page.getByLabel(/^management:/).check();
  await page.getByRole('button', { name: 'Save' }).click();
  await page.getByText('User team saved.').waitFor();
  const { tags } = JSON.parse(await ask('GET', 'users/team'));
  assert.deepEqual(tags.sort(), ['impersonator', 'management']);
});

await test('a dialog opens and closes by keyboard, and gives the focus back', async () => {
  await go(page, 'queues/%2F/orders');
  const purge = page.getByRole('button', { name: 'Purge' });
  await purge.focus();
  await page.keyboard.press('Enter');
  await page.getByRole('dialog').getByText('ready messages will be deleted').waitFor();
  await page.keyboard.press('Escape');
  await page.getByRole('dialog').waitFor({ state: 'detached' });
  assert.ok(await purge.evaluate((button) => button === document.activeElement));
});

await test('an exchange leads to what it delays, which can be purged and no more', async () => {
  await ask('PUT', 'exchanges/%2F/later', {
    type: 'x-delayed-message',
    durable: true,
    arguments: { 'x-delayed-type': 'fanout' },
  });
  await ask('POST', 'bindings/%2F/e/later/q/invoices', {});
  await ask('POST', 'exchanges/%2F/later/publish', {
    routing_key: '',
    properties: { headers: { 'x-delay': 3600000 } },
    payload: 'x',
    payload_encoding: 'string',
  });
  await go(page, 'exchanges/%2F/later');
  await page.getByRole('link', { name: '1', exact: true }).click();
  await heading(page, 'Queue amq.delayed.later');
  assert.equal(await page.getByRole('button', { name: 'Delete' }).count(), 0);
  await page.getByRole('button', { name: 'Purge' }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Purge' }).click();
  await page.getByText('Queue purged.').waitFor();
  await page.getByRole('link', { name: 'later', exact: true }).click();
  await page.getByRole('link', { name: '0', exact: true }).waitFor();
});

await test('nothing scrolls sideways on a phone', async () => {
  const phone = await open({
    viewport: { width: 375, height: 740 },
    isMobile: true,
    hasTouch: true,
  });
  await logIn(phone);
  const places = [
    '',
    'queues',
    'queues/%2F/orders',
    'exchanges',
    'exchanges/%2F/amq.topic',
    'connections',
    'channels',
    'nodes',
    'policies',
    'users',
    'vhosts',
    'limits',
    'definitions',
  ];
  for (const place of places) {
    await go(phone, place);
    await phone.locator('main :is(table, .empty, form)').first().waitFor();
    const width = await phone.evaluate(() => document.documentElement.scrollWidth);
    assert.equal(width, 375, `${place} is ${width} wide`);
  }
  await phone.getByRole('button', { name: 'Menu' }).click();
  await phone.getByRole('link', { name: 'Queues', exact: true }).click();
  await heading(phone, 'Queues');
  await phone.context().close();
});

// The cluster's number of messages at each sampled time, as that node tells it.
async function totalsAt({ url }) {
  const response = await fetch(`${url}api/overview?lengths_age=600&lengths_incr=5`, {
    headers: { authorization: `Basic ${btoa('guest:guest')}` },
  });
  return (await response.json()).queue_totals.messages_details.samples ?? [];
}

await ask('PUT', 'queues/%2F/ledger', { durable: true, arguments: { 'x-queue-type': 'quorum' } });
let earlierTotals;
await until('totals that the nodes have had time to exchange', async () => {
  const settled = ({ timestamp }) => timestamp > startedAt && timestamp < Date.now() - 8000;
  earlierTotals = (await totalsAt(nodes[1])).filter(settled);
  return earlierTotals.length > 0;
});
const earlier = (totals) =>
  totals.filter(({ timestamp }) => earlierTotals.some((one) => one.timestamp === timestamp));

let killedAt;
let seenAt;

await test('a failover is seen without reloading', async () => {
  await go(page, 'queues/%2F/orders');
  const ring = page.getByRole('img', { name: /^Replicas/ });
  await ring.waitFor();
  killedAt = Date.now();
  await happens('kill 1');
  await page.waitForFunction(
    (dead) => {
      const said = document.querySelector('.ring')?.getAttribute('aria-label') ?? '';
      return /: master, synchronised/.test(said) && !said.includes(`${dead}: master`);
    },
    nodes[0].name,
    { polling: 20 },
  );
  seenAt = Date.now();
  console.log(`# seen after ${seenAt - killedAt} ms`);
  await go(page, '');
  await page.getByRole('heading', { name: '1 node is down' }).waitFor();
  await page.getByRole('heading', { name: / are at risk$/, level: 1 }).waitFor();
  await page.getByRole('link', { name: 'orders' }).waitFor();
});

await test('a quorum queue that has lost a member is under-replicated', async () => {
  const trouble = page.locator('.trouble', { hasText: 'under-replicated' });
  await trouble.getByRole('button', { name: /^Show all/ }).click();
  await trouble.getByText('ledger 2 of 3 synchronised').waitFor();
  await go(page, 'queues?name=ledger');
  await page.getByRole('row', { name: /ledger.*2 of 3.*under-replicated/ }).waitFor();
  await go(page, 'queues/%2F/ledger');
  await page.getByText('2 of 3 replicas synchronised, 2 required for publishing').waitFor();
  await page.getByRole('row', { name: nodes[0].name }).getByText('node down').waitFor();
});

await test("the overview keeps the totals from before a node's death", async () => {
  let totals;
  await until('a sample after the failure', async () => {
    totals = await totalsAt(nodes[1]);
    return totals[0]?.timestamp > seenAt;
  });
  assert.deepEqual(earlier(totals), earlierTotals);
  await go(page, '');
  await page.reload();
  await page.getByRole('heading', { name: '1 node is down' }).waitFor();
  await checkLayout('overview-node-down', page.locator('main'));
});

await test('a page that is opened later says when the node failed', async () => {
  const { down_since: since } = JSON.parse(await ask('GET', `nodes/${nodes[0].name}`));
  assert.ok(since >= killedAt && since <= seenAt + 2000 * SLOW, `${killedAt}, ${since}, ${seenAt}`);
  const time = await page.evaluate((ms) => new Date(ms).toLocaleTimeString('en-GB'), since);
  // The nodes arrive after the queue, which must not look like a change.
  const path = (url) => url.pathname === '/api/nodes';
  await page.route(path, async (route) => {
    await page.getByRole('img', { name: /^Replicas/ }).waitFor();
    await route.continue();
  });
  await go(page, 'queues/%2F/ledger');
  await page.getByText(new RegExp(`node down since .*${time}`)).waitFor();
  await page.unrouteAll({ behavior: 'wait' });
  for (let i = 0; i < 2; ++i) await page.waitForResponse(/ledger$/);
  assert.deepEqual(await page.locator('.changes li').allTextContents(), []);
  await checkLayout('quorum-degraded', page.getByRole('region', { name: 'Replicas' }));
  await go(page, `nodes/${nodes[0].name}`);
  await page.getByText(new RegExp(`down since .*${time}`)).waitFor();
  await page.getByRole('button', { name: 'Forget node' }).waitFor();
  await go(page, '');
});

await test('who may not see nodes sees that a copy is missing all the same', async () => {
  await ask('PUT', 'permissions/%2F/team', { configure: '', write: '', read: '' });
  const team = await open();
  await logIn(team, nodes[1].url, 'team');
  await go(team, 'queues/%2F/orders');
  await team.getByText('2 of 3 replicas synchronised').waitFor();
  await team.getByText('needs the read permission').waitFor();
  await team.context().close();
  assert.match(complaints.splice(0).join(), /^[^,]*401[^,]*$/); // for the queue's moves
});

await test('a restarted node gets the earlier totals from the others', async () => {
  await happens('start 1');
  let totals;
  await until('the totals', async () => {
    totals = earlier(await totalsAt(nodes[0]).catch(() => []));
    return totals.length > 0;
  });
  assert.deepEqual(totals, earlierTotals);
});

await test('the page asks no one but its node, and complains of nothing', () => {
  assert.deepEqual([...requests], [new URL(nodes[1].url).origin]);
  assert.deepEqual(complaints, []);
});

await test('a page whose node has died names the others', async () => {
  await happens('kill 2');
  await page.getByText('The node is not responding.').first().waitFor();
  await heading(page, /^Status unknown since /);
  await page.getByRole('alert').getByRole('link', { name: nodes[2].name }).first().click();
  await page.getByLabel('Password').waitFor();
  assert.equal(new URL(page.url()).origin, new URL(nodes[2].url).origin);
});

await finish(browser);
