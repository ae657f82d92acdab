// The dialog that forgets a node, and acknowledging a possible loss. Removes node 3 for good.
import assert from 'node:assert/strict';

import { happens, launch, logIn, nodes, SLOW } from './browser.mjs';
import { ask, finish, go, test, until } from './harness.mjs';

const NAME = '<img src=x>';
const QUEUE = `queues/losses/${encodeURIComponent(NAME)}`;

let page;
const button = (name, scope = page) => scope.getByRole('button', { name, exact: true });
const queue = async () => JSON.parse(await ask('GET', QUEUE));

async function strandQueueOnNode3() {
  const responds = ({ url }) => fetch(url).then(Boolean, () => false);
  for (const node of nodes) if (!(await responds(node))) await happens(`start ${node.number}`);
  const ready = async () => JSON.parse(await ask('GET', 'nodes')).every(({ uptime }) => uptime);
  await until('all nodes', () => ready().catch(() => false));

  await ask('PUT', 'vhosts/losses', {});
  await ask('PUT', QUEUE, { durable: true, node: nodes[2].name });
  await ask('POST', 'exchanges/losses/amq.default/publish', {
    routing_key: NAME,
    properties: { delivery_mode: 2 },
    payload: 'x',
    payload_encoding: 'string',
  });
  await ask('PUT', 'policies/losses/manual', {
    pattern: '',
    definition: { 'ha-mode': 'all', 'ha-sync-mode': 'manual' },
  });
  await until('the mirrors', async () => (await queue()).slave_nodes.length === 2);
  await happens('kill 3');
  await until('the queue to be down', async () => (await queue()).trouble === 'down');
}

async function main() {
  await strandQueueOnNode3();
  const browser = await launch();
  page = await browser.newPage();
  page.setDefaultTimeout(15000 * SLOW);
  const dialog = page.getByRole('dialog');
  await logIn(page);

  await test('forgetting a node names the queues, and asks to accept the loss', async () => {
    await go(page, 'nodes');
    await button('Forget node').click();
    await dialog.getByRole('row', { name: NAME }).getByText('Down until').waitFor();
    assert.equal(await dialog.locator('img').count(), 0);
    const accept = dialog.getByLabel('Accept the loss of messages');
    assert.ok(await accept.evaluate((box) => box.validity.valueMissing));
    await accept.check();
    await button('Forget node', dialog).click();
    await page.getByText('was removed from the cluster').waitFor();
  });

  await test('a possible loss is on the overview until it is acknowledged', async () => {
    await ask('POST', `${QUEUE}/promote`, { node: nodes[1].name });
    await go(page, '');
    await page.getByRole('heading', { name: '1 queue may have lost confirmed' }).waitFor();
    await page.getByRole('link', { name: NAME }).first().click();
    await button('Acknowledge loss').click();
    await button('Acknowledge', dialog).click();
    await page.getByText('(acknowledged)').waitFor();
    assert.equal((await queue()).loss_acknowledged, true);
  });

  await finish(browser);
}

main();
