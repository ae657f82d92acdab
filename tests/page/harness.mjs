// What the browser tests share: running a case, reporting, and the HTTP API.
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';

import { end, nodes, SLOW } from './browser.mjs';

let passed = 0;
let failed = 0;

export async function test(title, body) {
  const begin = Date.now();
  try {
    await body();
    ++passed;
    console.log(`ok ${title} (${((Date.now() - begin) / 1000).toFixed(1)} s)`);
  } catch (error) {
    ++failed;
    console.log(`not ok ${title}: ${error.stack}`);
  }
}

export async function finish(browser) {
  await browser.close();
  end();
  console.log(`${passed} passed, ${failed} failed`);
  process.exitCode = failed ? 1 : 0;
}

export const go = (page, place) => page.goto(`${nodes[1].url}#/${place}`);

// The text of the API's answer. A `body` that is a string is sent as it is.
export async function ask(method, path, body) {
  const answer = await fetch(new URL(`/api/${path}`, nodes[1].url), {
    method,
    headers: { authorization: `Basic ${btoa('guest:guest')}` },
    body: typeof body === 'string' ? body : JSON.stringify(body),
  });
  const text = await answer.text();
  assert.ok(answer.ok, text);
  return text;
}

// Makes a page or context count a queue as stalled after so many seconds, not after a minute.
export const setStalledAfter = (scope, seconds) =>
  scope.route(/\/api\/(flow-problems(\/[^/?]+)?|.*\/explanation)$/, (route) =>
    route.continue({ url: `${route.request().url()}?stalled_after=${seconds}` }),
  );

// Polls a condition that no event announces, such as the nodes' next sample.
export async function until(what, condition) {
  const deadline = Date.now() + 60000 * SLOW;
  while (!(await condition())) {
    assert.ok(Date.now() < deadline, `timed out waiting for ${what}`);
    await setTimeout(250);
  }
}

// Checks that no markup of the tests became an image, and that the page fits a phone and a wide
// screen. With $PAGE_SCREENS it saves light and dark pictures of `part` there.
export async function checkLayout(name, part) {
  const page = part.page();
  assert.equal(await page.locator('main img').count(), 0);
  for (const width of [375, 1280]) {
    await page.setViewportSize({ width, height: 800 });
    await page.waitForFunction(() => document.documentElement.scrollWidth <= innerWidth);
    for (const colorScheme of process.env.PAGE_SCREENS ? ['dark', 'light'] : []) {
      await page.emulateMedia({ colorScheme });
      const path = join(process.env.PAGE_SCREENS, `${name}-${width}-${colorScheme}.png`);
      await part.screenshot({ path });
    }
  }
}
