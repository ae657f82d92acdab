// Charts show the samples that exist and nothing else. Leaves the cluster as it found it.
import assert from 'node:assert/strict';

import { launch, logIn, nodes, SLOW } from './browser.mjs';
import { ask, checkLayout, finish, go, test, until } from './harness.mjs';

const BLUE = [0x1c, 0x5f, 0xa8]; // the first series of each chart, in the light theme
const NOW = Date.UTC(2030, 0, 1, 12);

let browser;

async function open(user) {
  const page = await (await browser.newContext({ timezoneId: 'UTC' })).newPage();
  page.setDefaultTimeout(20000 * SLOW);
  await logIn(page, nodes[1].url, user);
  return page;
}

// For each tenth of a chart's time axis, whether the first series is drawn there.
function drawnTenths([chart, colour]) {
  const figure = document.querySelectorAll('.chart')[chart];
  const canvas = figure?.querySelector('canvas');
  if (!canvas) return false;
  const { offsetLeft, offsetWidth } = figure.querySelector('.u-over');
  const tenths = [...Array(10).keys()].map((tenth) => {
    const [left, width] = [offsetLeft + (offsetWidth * (tenth + 0.2)) / 10, offsetWidth * 0.06];
    const { data } = canvas.getContext('2d').getImageData(left, 0, width, canvas.height);
    const near = (i) => colour.every((value, c) => Math.abs(data[i + c] - value) < 30);
    return data.some((_, i) => i % 4 === 0 && data[i + 3] > 200 && near(i));
  });
  return tenths.at(-1) && tenths.map((drawn) => (drawn ? '#' : '.')).join('');
}

const drawing = async (page, chart) =>
  (await page.waitForFunction(drawnTenths, [chart, BLUE])).jsonValue();

// Serves the queue with samples of ten minutes. `valueAt(seconds)` is undefined for a missing one.
async function serveSamples(page, valueAt) {
  const json = JSON.parse(await ask('GET', 'queues/%2F/orders'));
  const samples = [...Array(61).keys()]
    .map((i) => ({ timestamp: NOW - 10000 * i, sample: valueAt(600 - 10 * i) }))
    .filter(({ sample }) => sample !== undefined);
  json.messages_ready_details.samples = samples;
  json.message_stats.publish_details.samples = samples;
  await page.route(/\/api\/queues\/%2F\/orders(\?|$)/, (route) => route.fulfill({ json }));
}

async function testMissingSamples() {
  await test('no line crosses a time without samples', async () => {
    const page = await open();
    await serveSamples(page, (at) => (at > 180 && at < 420 ? undefined : 100 + at));
    await go(page, 'queues/%2F/orders');
    await page.getByRole('heading', { name: 'Queue orders' }).waitFor();
    assert.equal(await drawing(page, 0), '###....###');
    assert.equal(await drawing(page, 1), '###....###');
    await page.getByText('No samples: 11:53:00 to 11:57:00').waitFor();
    await page.context().close();
  });

  await test('a chart keeps the samples that the cluster has since lost', async () => {
    const page = await open();
    await serveSamples(page, () => 100);
    await go(page, 'queues/%2F/orders');
    await page.getByRole('heading', { name: 'Queue orders' }).waitFor();
    assert.equal(await drawing(page, 0), '##########');
    await serveSamples(page, (at) => (at < 540 ? undefined : 100));
    await go(page, 'nodes');
    await page.getByRole('heading', { name: 'Nodes', level: 1 }).waitFor();
    await Promise.all([page.waitForResponse(/orders\?lengths/), go(page, 'queues/%2F/orders')]);
    assert.equal(await drawing(page, 0), '##########');
    await page.reload();
    assert.equal(await drawing(page, 0), '.........#');
    await page.context().close();
  });

  await test('the time between two visits is a gap for a user who gets no samples', async () => {
    await ask('PUT', 'users/viewer', { password: 'guest', tags: 'management' });
    await ask('PUT', 'permissions/%2F/viewer', { configure: '', write: '', read: '' });
    const page = await open('viewer');
    await page.getByText(/^No samples: [\d:]+ to [\d:]+$/).waitFor();
    await go(page, 'exchanges');
    await page.getByRole('heading', { name: 'Exchanges' }).waitFor();
    await page.clock.setSystemTime(Date.now() + 120000);
    await go(page, '');
    await page.getByText(/^No samples: [\d:]+ to [\d:]+, [\d:]+ to [\d:]+$/).waitFor();
    await page.context().close();
    await ask('DELETE', 'users/viewer');
  });
}

async function testHistory() {
  await test('a queue has a history on the first visit', async () => {
    const overview = 'overview?lengths_age=600&lengths_incr=10';
    const filled = ({ sample }) => sample > 0;
    await until('three samples of the filled cluster', async () => {
      const { samples = [] } = JSON.parse(await ask('GET', overview)).queue_totals.messages_details;
      return samples.filter(filled).length >= 3;
    });
    const page = await open();
    const [response] = await Promise.all([
      page.waitForResponse(/search\.index\?lengths_age/),
      go(page, 'queues/%2F/search.index'),
    ]);
    const { samples } = (await response.json()).messages_ready_details;
    assert.ok(samples.filter(filled).length >= 2, JSON.stringify(samples));
    await page.context().close();
  });

  await test('the chart range is selectable and remembered', async () => {
    const page = await open();
    const hour = /overview\?lengths_age=3660&lengths_incr=60&/;
    await Promise.all([
      page.waitForRequest(hour),
      page.getByLabel('Chart range').selectOption('Last hour'),
    ]);
    await Promise.all([page.waitForRequest(hour), page.reload()]);
    await page.context().close();
  });
}

async function testNodeAndPublishCharts() {
  await test('the page of another node has charts and a memory breakdown', async () => {
    const page = await open();
    await page.evaluate(() => localStorage.setItem('ringtail-chart-range', '60'));
    await go(page, 'nodes');
    await page.getByRole('link', { name: nodes[0].name }).click();
    await page.getByRole('heading', { name: `Node ${nodes[0].name}` }).waitFor();
    for (let chart = 0; chart < 6; ++chart) assert.match(await drawing(page, chart), /##$/);
    await page.getByText(/^Resident [\d.]+ MiB$/).waitFor();
    const row = page.getByRole('row', { name: /^Definitions/ });
    await row.getByRole('cell', { name: /^[\d.]+ [KM]iB$/ }).waitFor();
    await checkLayout('node', page.locator('main'));
    await page.context().close();
  });

  await test("a node's samples and memory parts are its own figures", async () => {
    const path = `nodes/${nodes[1].name}`;
    const node = JSON.parse(await ask('GET', `${path}?node_stats_age=60&node_stats_incr=5`));
    for (const field of ['mem_used', 'disk_free', 'fd_used']) {
      const ratio = node[`${field}_details`].samples[0].sample / node[field];
      assert.ok(ratio > 0.5 && ratio < 2, `${field}: ${ratio}`);
    }
    assert.ok(node.sockets_used_details.samples[0].sample >= 2); // the publisher and the consumer
    const { memory } = JSON.parse(await ask('GET', `${path}/memory`));
    const parts = Object.values(memory).filter(Number.isInteger);
    const sum = parts.reduce((total, part) => total + part);
    assert.equal(sum, memory.total.rss);
    assert.equal(memory.mnesia, node.mem_definitions);
    assert.ok(memory.queue_procs > 0 && memory.connection_other > 0, JSON.stringify(memory));
  });

  await test('the overview shows confirm and unroutable rates', async () => {
    const page = await open();
    const chart = page.locator('.chart', { hasText: 'Confirms and unroutable messages' });
    await chart.getByText(/^Confirm [1-9][\d,.]*\/s$/).waitFor();
    await chart.getByText('Unroutable (drop) 0/s').waitFor();
    await until('a rate of returned messages', async () => {
      await ask('POST', 'exchanges/%2F/amq.direct/publish', {
        routing_key: 'nowhere',
        properties: {},
        payload: '',
        payload_encoding: 'string',
      });
      return chart.getByText(/^Unroutable \(return\) (?!0\/s)[\d.]+\/s$/).isVisible();
    });
    await page.context().close();
  });
}

async function main() {
  browser = await launch();
  await testMissingSamples();
  await testHistory();
  await testNodeAndPublishCharts();
  await finish(browser);
}

main();
