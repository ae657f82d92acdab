// Pictures of all pages, light and dark, wide and narrow, into $PAGE_SCREENS.
import { join } from 'node:path';

import { end, happens, launch, logIn, nodes } from './browser.mjs';
import { ask } from './harness.mjs';

const PLACES = {
  overview: '',
  queues: 'queues',
  queue: 'queues/%2F/orders',
  usage: 'usage',
  consumers: 'consumers',
  log: 'log',
  exchanges: 'exchanges',
  exchange: 'exchanges/%2F/amq.topic',
  connections: 'connections',
  channels: 'channels',
  channel: `channels/${encodeURIComponent(JSON.parse(await ask('GET', 'channels'))[0].name)}`,
  'dead-letter': 'queues/%2F/orders.dead',
  policy: 'policies',
  nodes: 'nodes',
  node: `nodes/${nodes[1].name}`,
  policies: 'policies',
  users: 'users',
  vhosts: 'vhosts',
  limits: 'limits',
  definitions: 'definitions',
};
// What is opened on a page before its picture is taken.
const STEPS = {
  'dead-letter': async (page) => {
    await page.locator('summary', { hasText: 'Properties' }).click();
    await page.getByRole('button', { name: 'Get messages' }).click();
  },
  policy: (page) => page.getByRole('button', { name: 'Edit' }).click(),
};
// The pictures in docs/images: the top of these, under another name.
const FOR_DOCS = {
  'overview-failed-wide-light': ['page-overview', 940],
  'queue-failed-wide-light': ['page-queue', 876],
  'policy-wide-light': ['page-policy', 800],
  'overview-failed-phone-light': ['page-phone', 700],
};
const VIEWS = [
  { name: 'wide', viewport: { width: 1280, height: 800 } },
  { name: 'phone', viewport: { width: 375, height: 740 }, isMobile: true, hasTouch: true },
];
const browser = await launch();
const only = process.env.PAGE_ONLY?.split(',');

async function shoot(pages, places, suffix = '') {
  for (const place of places) {
    await Promise.all(
      pages.map(async ({ page, name }) => {
        await page.goto(`${nodes[1].url}#/${PLACES[place]}`);
        await STEPS[place]?.(page);
        await page.waitForTimeout(1500);
        await page.screenshot({
          path: join(process.env.PAGE_SCREENS, `${place}${suffix}-${name}.png`),
          fullPage: place !== 'policy',
        });
        const [file, height] = FOR_DOCS[`${place}${suffix}-${name}`] ?? [];
        if (file) {
          await page.screenshot({
            path: join(process.env.PAGE_SCREENS, `${file}.png`),
            fullPage: true,
            clip: { x: 0, y: 0, width: page.viewportSize().width, height },
          });
        }
        await page.keyboard.press('Escape');
      }),
    );
  }
}

await ask('PUT', 'cluster-name', { name: 'production' });
await ask('PUT', 'vhost-limits/%2F/max-queues', { value: 1000 });
await ask('PUT', 'user-limits/guest/max-connections', { value: 100 });
await ask('PUT', 'topic-permissions/%2F/guest', { exchange: 'events', write: '^eu', read: '.*' });
await ask('PUT', 'queues/%2F/orders.dead', { durable: true });
await ask('PUT', 'queues/%2F/orders.wait', {
  durable: true,
  arguments: {
    'x-message-ttl': 0,
    'x-dead-letter-exchange': '',
    'x-dead-letter-routing-key': 'orders.dead',
  },
});
for (let i = 0; i < 2 * VIEWS.length; ++i) {
  await ask('POST', 'exchanges/%2F/amq.default/publish', {
    routing_key: 'orders.wait',
    properties: { content_type: 'application/json', headers: { origin: 'shop' } },
    payload: '{"order": 4711}',
    payload_encoding: 'string',
  });
}

const pages = [];
for (const { name, ...view } of VIEWS) {
  for (const colorScheme of ['light', 'dark']) {
    const page = await (await browser.newContext({ ...view, colorScheme })).newPage();
    await page.addInitScript(() => localStorage.setItem('ringtail-chart-range', '60'));
    page.on(
      'console',
      (message) => message.type() === 'error' && console.log(`${name}: ${message.text()}`),
    );
    page.on('pageerror', (error) => console.log(`${name}: ${error.stack}`));
    await page.goto(nodes[1].url);
    if (!only)
      await page.screenshot({
        path: join(process.env.PAGE_SCREENS, `login-${name}-${colorScheme}.png`),
      });
    await logIn(page);
    pages.push({ page, name: `${name}-${colorScheme}` });
  }
}
await pages[0].page.waitForTimeout(15000);
await shoot(pages, only ?? Object.keys(PLACES));
if (process.env.PAGE_ONLY) {
  await browser.close();
  end();
  process.exit();
}
await Promise.all(pages.map(({ page }) => page.goto(`${nodes[1].url}#/queues/%2F/orders`)));
await pages[0].page.waitForTimeout(1500);
await happens('kill 1');
await Promise.all(pages.map(({ page }) => page.getByText('2 of 3 replicas').waitFor()));
await pages[0].page.waitForTimeout(35000); // for samples after the failure
await shoot(pages, ['queue', 'overview'], '-failed');
await browser.close();
end();
