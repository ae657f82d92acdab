// Login with several resource servers. tests/auth/browser_login.py starts the issuers and the node.
import { launch, nodes, SLOW } from './browser.mjs';
import { checkLayout, finish, test } from './harness.mjs';

async function main() {
  const browser = await launch();
  const page = await (await browser.newContext({ ignoreHTTPSErrors: true })).newPage();
  page.setDefaultTimeout(30000 * SLOW);
  const button = (name) => page.getByRole('button', { name, exact: true });
  await page.goto(nodes[0].url);

  for (const [label, user] of [
    ['Partner account', 'user of partners'],
    ['rabbitmq', 'user of rabbitmq'],
  ])
    await test(`the login with ${label} uses its issuer and survives a reload`, async () => {
      await button(`Log in with ${label}`).waitFor();
      await checkLayout('issuer-choice', page.locator('main'));
      await button(`Log in with ${label}`).click();
      await page.locator('.user', { hasText: user }).waitFor();
      await page.reload();
      await page.locator('.user', { hasText: user }).waitFor();
      await button('Log out').click();
    });

  await finish(browser);
}

main();
