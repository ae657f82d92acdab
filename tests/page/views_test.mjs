// Messages, channels, limits, topic permissions and the details of queues. Leaves the cluster as it
// found it.
import assert from 'node:assert/strict';

import { launch, logIn, nodes, SLOW } from './browser.mjs';
import { ask, checkLayout, finish, go, test } from './harness.mjs';

const MARKUP = '<img src=x onerror=alert(1)>';

let page;
const read = async (path) => JSON.parse(await ask('GET', path));
const button = (name, scope = page) => scope.getByRole('button', { name, exact: true });
const table = (name) => page.getByRole('table', { name, exact: true });
const part = (name) => page.getByRole('group', { name, exact: true });
const fact = (name) => page.locator(`dt:text-is("${name}") + dd`);
const assertNoMarkup = async () => assert.equal(await page.locator('main img').count(), 0);

// Reloading discards what a failed case has left open.
async function visit(place) {
  await go(page, place);
  await page.reload();
}

async function cellsOf(row) {
  await row.waitFor();
  return row
    .locator('td')
    .evaluateAll((cells) =>
      Object.fromEntries(cells.map((cell) => [cell.dataset.title, cell.textContent])),
    );
}

const publish = (queue, properties) =>
  ask('POST', 'exchanges/views/amq.default/publish', {
    routing_key: queue,
    properties,
    payload: 'x',
    payload_encoding: 'string',
  });

async function testPublishing() {
  await test('a message is published with properties and a Base64 payload', async () => {
    await visit('queues/views/work');
    await page.locator('summary', { hasText: 'Properties' }).click();
    const typed = { content_type: 'image/png', reply_to: MARKUP, message_id: '7', priority: '3' };
    for (const [name, value] of Object.entries(typed)) await page.getByLabel(name).fill(value);
    await page.getByLabel('Payload encoding').selectOption('base64');
    await page.getByLabel('Payload', { exact: true }).fill('not base64!');
    await button('Publish message').click();
    await page.getByText('The payload is not valid Base64.').waitFor();
    await page.getByLabel('Payload', { exact: true }).fill('/wAB\n/g');
    await button('Publish message').click();
    await page.getByText('Message published.').waitFor();
    const get = { count: 9, ackmode: 'ack_requeue_false', encoding: 'auto' };
    const [message, ...more] = JSON.parse(await ask('POST', 'queues/views/work/get', get));
    assert.deepEqual([message.payload, message.payload_encoding, more], ['/wAB/g==', 'base64', []]);
    assert.deepEqual(message.properties, { ...typed, priority: 3, delivery_mode: 2 });
  });
}

async function testGetting() {
  await test('a dead letter shows x-death as a table, and headers apart', async () => {
    await publish('work', { type: 'a property', headers: { type: MARKUP } });
    await visit('queues/views/work');
    await page.getByLabel('Ack mode').selectOption('reject_requeue_false');
    await button('Get messages').click();
    await part('Payload').waitFor();
    await visit('queues/views/dead');
    await fact('Messages').getByText('1', { exact: true }).waitFor();
    await page.getByLabel('Ack mode').selectOption('ack_requeue_false');
    await button('Get messages').click();
    const { Time: time, ...death } = await cellsOf(table('x-death').locator('tbody tr'));
    assert.deepEqual(death, {
      Reason: 'rejected',
      Queue: 'work',
      Exchange: '(AMQP default)',
      'Routing keys': 'work',
      Count: '1',
    });
    assert.match(time, /^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d$/);
    assert.ok(Math.abs(new Date(time) - Date.now()) < 600000, time);
    assert.equal(await part('Properties').locator('li').textContent(), 'type a property');
    await part('Headers').getByText(`type ${MARKUP}`).waitFor();
    await assertNoMarkup();
  });

  await test('an x-death header that a client made up is shown as text', async () => {
    await publish('dead', { headers: { 'x-death': MARKUP } });
    await publish('dead', { headers: { 'x-death': [{ time: { a: 1 }, queue: MARKUP, b: 2 }] } });
    await visit('queues/views/dead');
    await page.getByRole('spinbutton', { name: 'Messages' }).fill('2');
    await button('Get messages').click();
    await part('Headers').getByText(`x-death ${MARKUP}`).waitFor();
    const death = await cellsOf(table('x-death').locator('tbody tr'));
    assert.deepEqual([death.Time, death.Queue, death['Other fields']], ['{"a":1}', MARKUP, 'b 2']);
    await assertNoMarkup();
  });
}

async function testQueuesAndChannels() {
  await test('the cluster name and the serving node are labelled', async () => {
    await visit('');
    await fact('Connected to node').getByText(nodes[1].name).waitFor();
    const { name } = await read('cluster-name');
    await fact('Cluster name').getByText(name).waitFor();
  });

  await test('the queue list shows type, features and policy', async () => {
    const policy = { pattern: '^work$', definition: { 'max-length': 99 } };
    await ask('PUT', `policies/views/${encodeURIComponent(MARKUP)}`, policy);
    await visit('queues?vhost=views');
    const row = table('Queues').getByRole('row').filter({ hasText: MARKUP });
    const { Type: type, Policy: name } = await cellsOf(row);
    assert.deepEqual([type, name], ['classic', MARKUP]);
    assert.deepEqual(await row.locator('abbr').allTextContents(), ['D', 'DLX', 'DLK']);
    await assertNoMarkup();
  });

  await test('a queue shows its consumer capacity and redelivery rate', async () => {
    const json = await read('queues/views/work');
    json.consumer_capacity = 1;
    json.message_stats.redeliver_details.rate = 12.5;
    const path = /\/api\/queues\/views\/work$/;
    await page.route(path, (route) => route.fulfill({ json }));
    await visit('queues/views/work');
    await fact('Consumer capacity').getByText('100%').waitFor();
    await page.getByText('Redelivered 12.5/s').waitFor();
    await page.unroute(path);
    await visit('queues/views/work');
    await fact('Consumer capacity').getByText('0%', { exact: true }).waitFor();
  });

  await test("a queue's consumer links to its channel, and the channel links back", async () => {
    await visit('queues/%2F/emails');
    await table('Consumers').getByRole('link').click();
    await page.getByRole('heading', { name: /^Channel .*\(1\)$/, level: 1 }).waitFor();
    assert.equal(await fact('Prefetch count').textContent(), '50');
    assert.match(await fact('Deliver / get').textContent(), /\/s$/);
    await table('Consumers').getByRole('link', { name: 'emails' }).waitFor();
    await fact('Connection').getByRole('link').click();
    await page.getByRole('heading', { name: 'Connection billing' }).waitFor();
    await table('Channels').getByRole('link').click();
    await fact('Global prefetch count').waitFor();
    await visit(`channels/${encodeURIComponent(MARKUP)}`);
    await page.getByText('This channel is closed.').waitFor();
    await assertNoMarkup();
  });
}

async function testClientNames(browser) {
  await test("connections and channels are found by their client's name", async () => {
    // The client is connected to node 2, so node 1 has to ask for it.
    const remote = await browser.newPage();
    remote.setDefaultTimeout(15000 * SLOW);
    await logIn(remote, nodes[0].url);
    for (const [one, { url }] of [
      [page, nodes[1]],
      [remote, nodes[0]],
    ]) {
      for (const list of ['connections', 'channels']) {
        await one.goto(`${url}#/${list}`);
        await one.getByRole('heading', { name: list, level: 1 }).waitFor();
        await one.getByLabel('Filter by client or address').fill('BILL');
        await one.getByText(/^1 of \d+$/).waitFor();
        await one.getByRole('cell', { name: 'billing' }).waitFor();
      }
    }
    await checkLayout('channels-by-client', remote.locator('main'));
    await remote.close();
    const found = async (pattern) =>
      (await read(`connections?page=1&use_regex=true&name=${pattern}`)).filtered_count;
    assert.deepEqual([await found('^bil.ing$'), await found('^$')], [1, 0]);
    await visit('queues/%2F/emails');
    await table('Consumers').getByRole('cell', { name: 'billing' }).waitFor();
  });
}

async function submitDialog(label, fields) {
  const dialog = page.getByRole('dialog');
  for (const [name, value] of Object.entries(fields)) {
    const field = dialog.locator(`[name=${name}]`);
    const isSelect = await field.evaluate((one) => one.tagName === 'SELECT');
    await (isSelect ? field.selectOption(value) : field.fill(value));
  }
  await button(label, dialog).click();
  await dialog.waitFor({ state: 'detached' });
}

async function testLimits(title, path, owner, name) {
  await test(`${title} are added, edited and deleted`, async () => {
    const values = async () =>
      (await read(`${path}/${encodeURIComponent(owner)}`)).map(({ value }) => value);
    await visit('limits');
    await page.getByRole('region', { name: title }).getByRole('button', { name: 'Add' }).click();
    await submitDialog('Save', { owner, name, value: '40' });
    assert.deepEqual(await values(), [{ [name]: 40 }]);
    await button('Edit', table(title)).click();
    await submitDialog('Save', { value: '-1' });
    await table(title).getByRole('cell', { name: 'unlimited' }).waitFor();
    await assertNoMarkup();
    await button('Delete', table(title)).click();
    await submitDialog('Delete', {});
    assert.deepEqual(await values(), []);
  });
}

async function testTopicPermissions() {
  await test('topic permissions are added, edited and deleted one by one', async () => {
    const other = { exchange: 'other', write: 'a', read: 'b' };
    const path = `topic-permissions/views/${encodeURIComponent(MARKUP)}`;
    const owner = { user: MARKUP, vhost: 'views' };
    await ask('PUT', path, other);
    await visit('users');
    await button('Add topic permissions').click();
    await submitDialog('Save', { ...owner, write: '^eu\\.' });
    const row = table('Topic permissions').getByRole('row', { name: 'amq.topic' });
    await button('Edit', row).click();
    await submitDialog('Save', { read: '' });
    const edited = { ...owner, exchange: 'amq.topic', write: '^eu\\.', read: '' };
    assert.deepEqual(await read(`${path}/amq.topic`), edited);
    await assertNoMarkup();
    await button('Delete', row).click();
    await submitDialog('Delete', {});
    assert.deepEqual(await read(path), [{ ...owner, ...other }]);
  });
}

async function testReplicaLag() {
  await test('a demoted mirror reads as lagging, with its delay and cause', async () => {
    const [master, slow, joining] = nodes.map(({ name }) => name);
    const json = {
      ...(await read('queues/views/work')),
      node: master,
      state: 'syncing',
      confirm_mode: 'all',
      slave_nodes: [slow, joining],
      replica_lag: [
        { node: master, role: 'master', in_sync: true, delay_ms: 2, bytes: 0, cause: 'none' },
        { node: slow, role: 'mirror', in_sync: false, delay_ms: 1200, bytes: 2048, cause: 'disk' },
      ],
    };
    const path = /\/api\/queues\/views\/work$/;
    await page.route(path, (route) => route.fulfill({ json }));
    await visit('queues/views/work');
    const cells = (node) => cellsOf(table('Replicas').getByRole('row').filter({ hasText: node }));
    assert.equal((await cells(master)).Lag, '2 ms');
    assert.match((await cells(slow)).State, /lagging$/);
    assert.match((await cells(slow)).Lag, /1,200 ms, 2 KiB: slow disk$/);
    assert.match((await cells(joining)).State, /synchronising/);
    assert.equal(await fact('Confirms wait for').textContent(), 'all synchronised replicas');
    await checkLayout('replica-lag', page.getByRole('region', { name: 'Replicas' }));
    await page.unroute(path);
  });
}

async function main() {
  const browser = await launch();
  page = await browser.newPage();
  page.setDefaultTimeout(20000 * SLOW);
  const user = `users/${encodeURIComponent(MARKUP)}`;
  await ask('PUT', 'vhosts/views', {});
  await ask('PUT', user, { password: 'guest', tags: '' });
  await ask('PUT', 'queues/views/dead', {});
  await ask('PUT', 'queues/views/work', {
    durable: true,
    arguments: { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'dead' },
  });
  await logIn(page);

  await testPublishing();
  await testGetting();
  await testQueuesAndChannels();
  await testReplicaLag();
  await testClientNames(browser);
  await testLimits('Virtual host limits', 'vhost-limits', 'views', 'max-queues');
  await testLimits('User limits', 'user-limits', MARKUP, 'max-channels');
  await testTopicPermissions();

  await ask('DELETE', 'vhosts/views');
  await ask('DELETE', user);
  await finish(browser);
}

main();
