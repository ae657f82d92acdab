// Pictures of all pages, light and dark, wide and narrow, into $PAGE_SCREENS.
import { join } from 'node:path';

import { end, happens, launch, logIn, nodes } from './browser.mjs';

const PLACES = {
  overview: '',
  queues: 'queues',
  queue: 'queues/%2F/orders',
  exchanges: 'exchanges',
  exchange: 'exchanges/%2F/amq.topic',
  connections: 'connections',
  channels: 'channels',
  nodes: 'nodes',
  policies: 'policies',
  users: 'users',
  vhosts: 'vhosts',
  definitions: 'definitions',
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
        await page.waitForTimeout(1500);
        await page.screenshot({
          path: join(process.env.PAGE_SCREENS, `${place}${suffix}-${name}.png`),
          fullPage: true,
        });
      }),
    );
  }
}

const pages = [];
for (const { name, ...view } of VIEWS) {
  for (const colorScheme of ['light', 'dark']) {
    const page = await (await browser.newContext({ ...view, colorScheme })).newPage();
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
await Promise.all(pages.map(({ page }) => page.getByText('2 of 3 copies in sync').waitFor()));
await shoot(pages, ['queue', 'overview'], '-failed');
await browser.close();
end();
