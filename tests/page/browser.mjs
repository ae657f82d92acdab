// A browser on the page of the cluster that run.py has started.
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { createInterface } from 'node:readline';

const { chromium } = createRequire(join(process.env.PAGE_PACKAGES, 'x.js'))('playwright-core');
const answers = createInterface({ input: process.stdin })[Symbol.asyncIterator]();

export const nodes = JSON.parse(process.env.PAGE_NODES);
export const SLOW = Number(process.env.PAGE_SLOW);

// run.py does it: 'kill 2', 'start 2'.
export async function happens(what) {
  console.log(`@${what}`);
  await answers.next();
}

// Without --disable-gpu, Chromium emulates a GPU, which costs more than drawing in software.
export const launch = () =>
  chromium.launch({ executablePath: process.env.PAGE_CHROMIUM, args: ['--disable-gpu'] });

export async function logIn(page, url = nodes[1].url, user = 'guest') {
  await page.goto(url);
  await page.getByLabel('User').fill(user);
  await page.getByLabel('Password').fill('guest');
  await page.keyboard.press('Enter');
  await page.locator('nav[aria-label=Pages]').waitFor({ state: 'attached' });
}

export const end = () => process.stdin.destroy();
