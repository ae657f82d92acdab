// Virtual hosts that are paired with another site. Leaves the cluster as it found it.
import assert from 'node:assert/strict';

import { launch, logIn, nodes, SLOW } from './browser.mjs';
import { ask, checkLayout, finish, go, test, until } from './harness.mjs';

const MARKUP = '<img src=x onerror=alert(1)>';

async function main() {
  const browser = await launch();
  const page = await browser.newPage();
  page.setDefaultTimeout(20000 * SLOW);
  // The link goes to a node of this cluster, which refuses the login.
  const { listeners } = JSON.parse(await ask('GET', 'overview'));
  const { port } = listeners.find(({ protocol }) => protocol === 'amqp');
  const uri = `amqp://guest:wrong-secret@${new URL(nodes[1].url).hostname}:${port}`;
  const name = encodeURIComponent(MARKUP);
  await ask('PUT', `standby/${name}`, { uris: [uri] });
  const status = async () => JSON.parse(await ask('GET', `standby/${name}`));
  await until('the link fails', async () => (await status()).error);
  await logIn(page);
  const row = page.getByRole('table', { name: 'Standby sites' }).getByRole('row').last();

  await test('the overview warns of a standby whose link fails', async () => {
    const trouble = page.locator('.trouble', { hasText: '1 standby is not up to date' });
    assert.match(await trouble.innerText(), /onerror.* not complete yet: the link to .* is down/);
    await page.getByText('1 virtual host serves no clients here').waitFor();
    await checkLayout('standby-overview', page.locator('main'));
    await trouble.getByRole('link').click();
    assert.match(await row.innerText(), /onerror.*\s+standby\s+amqp:.*\s+not complete yet/);
    assert.doesNotMatch(await page.locator('main').innerText(), /wrong-secret/);
  });

  const following = {
    ...(await status()),
    peer: MARKUP,
    error: '',
    complete_up_to_ms: Date.UTC(2030, 5, 15, 12),
    lag_ms: 1200,
    not_covered: [MARKUP],
  };
  let shown;
  await page.route('**/api/standby', (route) => route.fulfill({ json: [shown] }));
  for (const [label, change] of Object.entries({
    'up to date': {},
    '5 min behind': { lag_ms: 300000 },
    '2 exempt queues': { exempt_count: 2, exempt: [MARKUP] },
    halted: { halt: MARKUP },
    superseded: { state: 'superseded' },
  })) {
    await test(`a standby is shown as ${label}, and the other site's text stays text`, async () => {
      shown = { ...following, ...change };
      await go(page, 'vhosts');
      await row.getByText(label, { exact: true }).last().waitFor();
      assert.match(await row.innerText(), /2030-06-1\d \d\d:\d\d:00 \(\d+ (s|min) ago\)/);
      await checkLayout('standby', page.locator('main'));
    });
  }

  await ask('DELETE', `vhosts/${name}`);
  await finish(browser);
}

main();
