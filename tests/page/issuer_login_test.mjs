// Login through an issuer. tests/auth/browser_login.py starts the issuer and the node.
import assert from 'node:assert/strict';

import { launch, logIn, nodes, SLOW } from './browser.mjs';
import { checkLayout, finish, test } from './harness.mjs';

let page;
const home = nodes[0].url;
const button = (name) => page.getByRole('button', { name, exact: true });
const showsUser = (name) => page.locator('.user', { hasText: name }).waitFor();
const nextToken = async () =>
  (await page.waitForRequest(/\/api\/queues/)).headers().authorization;

async function main() {
  const browser = await launch();
  page = await (await browser.newContext({ ignoreHTTPSErrors: true })).newPage();
  page.setDefaultTimeout(30000 * SLOW);

  await test('the issuer leads back to the page that was asked for', async () => {
    await page.goto(`${home}#/queues`);
    await checkLayout('issuer-login', page.locator('main'));
    const asked = page.waitForRequest(/\/authorize\?/);
    await button('Log in with single sign-on').click();
    const { searchParams } = new URL((await asked).url());
    assert.equal(searchParams.get('code_challenge_method'), 'S256');
    assert.equal(searchParams.get('redirect_uri'), home);
    await showsUser('operator');
    assert.equal(page.url(), `${home}#/queues`);
  });

  await test('the login survives a reload and the expiry of its token', async () => {
    await page.reload();
    const first = await nextToken();
    assert.match(first, /^Bearer /);
    while ((await nextToken()) === first);
    assert.equal((await page.waitForResponse(/\/api\/queues/)).status(), 200);
    await showsUser('operator');
  });

  await test('logging out forgets the token, and passwords still work', async () => {
    await button('Log out').click();
    await button('Log in with single sign-on').waitFor();
    await page.waitForFunction(() => !JSON.stringify(sessionStorage).includes('access_token'));
    await logIn(page, home);
    await showsUser('guest');
    await button('Log out').click();
  });

  await test('an answer that the page did not ask for is refused', async () => {
    await page.goto(`${home}?code=made-up&state=made-up`);
    await page.getByRole('alert').getByText('Single sign-on failed').waitFor();
    assert.equal(page.url(), home);
  });

  await finish(browser);
}

main();
