// Shovels, federation upstreams and their links. Leaves the cluster as it found it.
import assert from 'node:assert/strict';

import { launch, logIn, nodes, SLOW } from './browser.mjs';
import { ask, checkLayout, finish, go, test, until } from './harness.mjs';

const SHOVEL = 'a/b <img src=x onerror=alert(1)>';
const SECRET = 'never-shown';
const USERS = { watcher: 'monitoring', maker: 'policymaker' };

let browser;
let page;
const read = async (path) => JSON.parse(await ask('GET', path));
const button = (name, scope = page) => scope.getByRole('button', { name, exact: true });
const dialog = () => page.getByRole('dialog');
const row = (table, text, on = page) =>
  on.getByRole('table', { name: table, exact: true }).locator('tbody tr', { hasText: text });
const shows = (scope, text) => scope.getByText(text, { exact: true }).waitFor();
const depth = async (queue) => (await read(`queues/east/${queue}`)).messages;

const publish = (vhost, exchange, key) =>
  ask('POST', `exchanges/${vhost}/${exchange}/publish`, {
    routing_key: key,
    properties: {},
    payload: 'x',
    payload_encoding: 'string',
  });

async function open(label, name) {
  await page.reload();
  await button(label).click();
  await dialog().getByLabel('Name').fill(name);
  await dialog().getByLabel('Virtual host').selectOption('east');
}

async function remove(scope) {
  await button('Delete', scope).click();
  await button('Delete', dialog()).click();
  await scope.waitFor({ state: 'detached' });
}

async function restarts(scope, statusPath) {
  const instance = async () => (await read(statusPath)).find((one) => one.instance)?.instance;
  const before = await instance();
  await button('Restart', scope).click();
  await until('a new instance', async () => ![before, undefined].includes(await instance()));
}

async function testShovels() {
  const shovel = row('Shovels', SHOVEL);
  const end = (name) => dialog().getByRole('group', { name });
  await test('a shovel is added, paused, started and restarted', async () => {
    await open('Add a shovel', SHOVEL);
    await end('Source').getByLabel('Queue', { exact: true }).fill('in');
    await end('Destination').getByLabel('Type').selectOption('exchange');
    await end('Destination').getByLabel('Exchange', { exact: true }).fill('amq.direct');
    await end('Destination').getByLabel('Routing key').fill('moved');
    await dialog().getByLabel('Other keys').fill('src-prefetch: 5');
    await button('Add and start').click();
    await dialog().getByRole('alert').getByText('src-prefetch').waitFor();
    await checkLayout('add-shovel', dialog());
    await dialog().getByLabel('Other keys').fill('src-prefetch-count: 5');
    await button('Add and start').click();
    await shows(shovel, 'running');
    await publish('east', 'amq.default', 'in');
    await shows(shovel, '1');
    await button('Pause', shovel).click();
    await shows(shovel, 'paused');
    await until('the consumer goes', async () => (await read('queues/east/in')).consumers === 0);
    await publish('east', 'amq.default', 'in');
    assert.deepEqual([await depth('in'), await depth('out')], [1, 1]);
    await button('Start', shovel).click();
    await until('the second message', async () => (await depth('out')) === 2);
    await restarts(shovel, 'shovels/east');
  });
  await test('an existing shovel is not replaced', async () => {
    await open('Add a shovel', SHOVEL);
    for (const name of ['Source', 'Destination'])
      await end(name).getByLabel('Queue', { exact: true }).fill(name);
    await button('Add and start').click();
    await dialog().getByText('already exists').waitFor();
    await page.keyboard.press('Escape');
  });
  await test('a failing shovel shows its reason and no password', async () => {
    const value = { 'src-uri': `amqp://guest:${SECRET}@/east`, 'src-queue': 'in' };
    await ask('PUT', 'parameters/shovel/east/locked-out', {
      value: { ...value, 'dest-uri': 'amqp:///west', 'dest-queue': 'out' },
    });
    await shows(row('Shovels', 'locked-out'), 'terminated');
    await row('Shovels', 'locked-out').getByText('guest').waitFor();
    assert.ok(!(await page.content()).includes(SECRET));
  });
}

async function testFederation() {
  await test('an upstream is added and paused, and its link is shown and restarted', async () => {
    const [upstream, link] = [row('Federation upstreams', 'west'), row('Federation links', 'west')];
    await open('Add an upstream', 'west');
    await dialog().getByLabel('URI').fill('amqp://guest:guest@/west');
    await button('Add', dialog()).click();
    await shows(upstream, 'amqp:///west');
    await ask('PUT', 'policies/east/federate', {
      pattern: '^amq.direct$',
      'apply-to': 'exchanges',
      definition: { 'federation-upstream': 'west' },
    });
    await shows(link, 'running');
    const routed = async () => JSON.parse(await publish('west', 'amq.direct', 'moved')).routed;
    await until('the binding reaches the upstream', routed);
    await until('a federated message', async () => (await depth('out')) === 3);
    await checkLayout('links', page.locator('main'));
    await restarts(link, 'federation-links/east');
    await button('Pause', upstream).click();
    await shows(link, 'paused');
    await button('Start', upstream).click();
    await shows(link, 'running');
  });
}

async function testTags() {
  await test('monitors see states, and policymakers definitions and controls', async () => {
    for (const [user, tags] of Object.entries(USERS)) {
      await ask('PUT', `users/${user}`, { password: 'guest', tags });
      await ask('PUT', `permissions/east/${user}`, { configure: '', write: '', read: '' });
      const other = await browser.newPage();
      await logIn(other, nodes[1].url, user);
      await other.getByRole('link', { name: 'Shovels and federation' }).click();
      const shovel = row('Shovels', SHOVEL, other);
      await shovel.getByText('queue in').waitFor();
      if (user === 'watcher') {
        await shows(shovel, 'running');
        assert.equal(await other.locator('main button').count(), 0);
      } else {
        await button('Pause', shovel).click();
        await shows(shovel, 'paused');
      }
      assert.equal(await other.locator('main .failure').count(), 0);
      await other.close();
      await ask('DELETE', `users/${user}`);
    }
  });
}

async function main() {
  browser = await launch();
  page = await browser.newPage();
  page.setDefaultTimeout(20000 * SLOW);
  for (const vhost of ['east', 'west']) await ask('PUT', `vhosts/${vhost}`, {});
  await ask('PUT', 'queues/east/out', {});
  await ask('POST', 'bindings/east/e/amq.direct/q/out', { routing_key: 'moved' });
  await logIn(page);
  await go(page, 'links');

  await testShovels();
  await testFederation();
  await testTags();
  await test('shovels and upstreams are deleted', async () => {
    await page.reload();
    for (const name of [SHOVEL, 'locked-out']) await remove(row('Shovels', name));
    await remove(row('Federation upstreams', 'west'));
    await page.getByText('No links.').waitFor();
    assert.deepEqual(await read('parameters/shovel/east'), []);
  });

  for (const vhost of ['east', 'west']) await ask('DELETE', `vhosts/${vhost}`);
  await finish(browser);
}

main();
