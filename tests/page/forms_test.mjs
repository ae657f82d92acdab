// A form changes only what the operator changed in it. Leaves the cluster as it found it.
import assert from 'node:assert/strict';

import { launch, logIn, nodes, SLOW } from './browser.mjs';
import { ask, finish, go, test } from './harness.mjs';

const LARGE = '9007199254740993'; // JavaScript would round it
const policy = (applyTo, definition, more) => ({
  pattern: '^unused$',
  'apply-to': applyTo,
  priority: 7,
  definition,
  ...more,
});

// By path in the API. The last part of each path is unique, and finds the row in the page.
const POLICIES = {
  'policies/shop/for-exchanges': policy('exchanges', { 'alternate-exchange': 'unrouted' }),
  'policies/shop/for-all': policy('all', { 'max-length': 5 }, { pattern: '', priority: -3 }),
  'policies/shop/for-quorum': policy('quorum_queues', { 'delivery-limit': 3 }),
  'policies/shop/manual-sync': policy('classic_queues', {
    'ha-mode': 'all',
    'ha-sync-mode': 'manual',
    'ha-promote-on-failure': 'always',
    'ha-promote-on-shutdown': 'always',
  }),
  'policies/shop/explicit-defaults': policy('queues', {
    'ha-mode': 'exactly',
    'ha-params': 3,
    'ha-min-in-sync': 2,
    'ha-confirm': 'majority',
    'ha-sync-mode': 'automatic',
    'ha-sync-batch-size': 10,
    'ha-promote-on-failure': 'when-synced',
    'ha-promote-on-shutdown': 'when-synced',
  }),
  'policies/shop/named-nodes': policy('queues', {
    'ha-mode': 'nodes',
    'ha-params': [nodes[2].name, 'rabbit@gone', nodes[0].name],
  }),
  'policies/shop/numeric-text': policy('queues', {
    'dead-letter-exchange': 'true',
    'dead-letter-routing-key': '123',
  }),
  'policies/shop/odd-text': policy(
    'queues',
    { 'dead-letter-exchange': '', 'dead-letter-routing-key': ' a: "b"\nc ' },
    { pattern: 'two\nlines' },
  ),
  'policies/shop/large-number': `{"pattern":"^unused$","definition":{"max-length-bytes":${LARGE}}}`,
  'operator-policies/shop/operator-limits': policy('classic_queues', { 'max-length': 9 }),
};
const USERS = {
  'users/tagged': { password: 'secret', tags: ['impersonator', 'management', 'monitoring'] },
  'users/passwordless': { password_hash: '', tags: [] },
  'users/sha512': {
    password_hash: btoa('x'.repeat(68)),
    hashing_algorithm: 'rabbit_password_hashing_sha512',
    tags: ['policymaker'],
  },
};
const PERMISSIONS = {
  'permissions/shop/tagged': { configure: '', write: ' ^a\\.b$', read: 'two\nlines' },
  'topic-permissions/shop/tagged': { exchange: 'amq.topic', write: '', read: 'two\nlines' },
};
const LIMITS = {
  'vhost-limits/shop/max-queues': `{"value":${LARGE}}`,
  'user-limits/tagged/max-connections': { value: 4 },
};
// Every table that has Edit buttons.
const TABLES = [
  ['policies', 'Policies', 'policies'],
  ['policies', 'Operator policies', 'operator-policies'],
  ['users', 'Users', 'users'],
  ['users', 'Permissions', 'permissions'],
  ['users', 'Topic permissions', 'topic-permissions'],
  ['limits', 'Virtual host limits', 'vhost-limits'],
  ['limits', 'User limits', 'user-limits'],
];
const OBJECTS = Object.entries({ ...POLICIES, ...USERS, ...PERMISSIONS, ...LIMITS });

let page;
let dialog;
const read = async (path) => JSON.parse(await ask('GET', path));

// Reloading closes the dialog that a failed case may have left open.
async function visit(place) {
  await go(page, place);
  await page.reload();
}

async function edit(path) {
  const [place, table] = TABLES.find(([, , kind]) => path.startsWith(`${kind}/`));
  await visit(place);
  await page
    .getByRole('table', { name: table, exact: true })
    .getByRole('row', { name: path.split('/').pop() })
    .getByRole('button', { name: 'Edit' })
    .click();
  await dialog.waitFor();
}

// Submits the dialog. Returns its error message, or '' if it has closed.
async function submit() {
  await dialog.locator('[type=submit]').click();
  const outcome = await page.waitForFunction(() => {
    const open = document.querySelector('dialog');
    if (!open) return [''];
    const failure =
      open.querySelector('.failure').textContent ||
      open.querySelector('input:invalid')?.validationMessage;
    return failure && [failure];
  });
  return (await outcome.jsonValue())[0];
}

const save = async () => assert.equal(await submit(), '');

async function testUntouchedForms() {
  for (const [path] of OBJECTS) {
    await test(`saving ${path} untouched changes nothing`, async () => {
      const readable = path in LIMITS ? path.split('/')[0] : path;
      const state = async () => [await ask('GET', readable), await ask('GET', 'user-limits')];
      const before = await state();
      await edit(path);
      await save();
      assert.deepEqual(await state(), before);
    });
  }

  await test('the cases above cover every table that has an Edit button', async () => {
    const links = await page.locator('nav[aria-label=Pages] a').all();
    const places = await Promise.all(links.map((link) => link.getAttribute('href')));
    const found = [];
    for (const place of [...places, '#/queues/%2F/orders', '#/exchanges/%2F/amq.topic']) {
      await visit(place.slice(2));
      await page.waitForLoadState('networkidle');
      for (const button of await page.getByRole('button', { name: 'Edit', exact: true }).all()) {
        found.push(await button.evaluate((one) => one.closest('table')?.ariaLabel));
      }
    }
    assert.deepEqual(new Set(found), new Set(TABLES.map(([, table]) => table)));
  });
}

async function testEdits() {
  await test('the policy form shows the values of the policy', async () => {
    await edit('policies/shop/manual-sync');
    const value = (name) => dialog.locator(`[name=${name}]`).inputValue();
    assert.equal(await value('apply-to'), 'classic_queues');
    assert.equal(await value('ha-sync-mode'), 'manual');
    assert.equal(await value('ha-promote-on-failure'), 'always');
    assert.equal(await value('ha-promote-on-shutdown'), 'always');
  });

  await test('an edit keeps types, and changes that were made elsewhere meanwhile', async () => {
    const path = 'policies/shop/numeric-text';
    await edit(path);
    const others = dialog.getByLabel('Definition');
    await others.fill(`${(await others.inputValue()).replace('123', '456')}\nexpires: 1000`);
    await dialog.getByLabel('Apply to', { exact: true }).selectOption('all');
    const { definition } = POLICIES[path];
    await ask('PUT', path, policy('queues', { ...definition, 'max-length': 1 }, { priority: 8 }));
    await save();
    const edited = { ...definition, 'dead-letter-routing-key': '456', expires: 1000 };
    assert.deepEqual(await read(path), {
      vhost: 'shop',
      name: 'numeric-text',
      ...policy('all', { ...edited, 'max-length': 1 }, { priority: 8 }),
    });
  });

  await test('turning mirrors off removes all their keys', async () => {
    const path = 'policies/shop/explicit-defaults';
    await edit(path);
    await dialog.getByLabel('HA mode').selectOption('');
    await dialog.getByLabel('Definition').fill('max-length: 1');
    await save();
    assert.deepEqual((await read(path)).definition, { 'max-length': 1 });
  });

  await test('a tag and a permission are edited', async () => {
    await edit('users/tagged');
    await dialog.getByLabel(/^management:/).uncheck();
    await save();
    assert.deepEqual((await read('users/tagged')).tags, ['impersonator', 'monitoring']);
    const path = 'permissions/shop/tagged';
    const before = await read(path);
    await edit(path);
    await dialog.getByLabel(/^Write/).fill('');
    await save();
    assert.deepEqual(await read(path), { ...before, write: '' });
  });
}

async function testRefusal(place, button, path, fields) {
  await test(`"${button}" does not replace an existing object`, async () => {
    const before = await ask('GET', path);
    await visit(place);
    const scope = path.endsWith('/guest') ? page.getByRole('row', { name: 'guest' }) : page;
    await scope.getByRole('button', { name: button, exact: true }).click();
    for (const [name, value] of Object.entries(fields)) {
      await dialog.locator(`[name=${name}]`).fill(value);
    }
    if (path.includes('/shop/')) await dialog.getByLabel('Virtual host').selectOption('shop');
    assert.match(await submit(), /already/);
    assert.equal(await ask('GET', path), before);
  });
}

async function testAddForms() {
  await test('a new policy has only the keys that were entered', async () => {
    await visit('policies');
    await page.getByRole('button', { name: 'Add a policy' }).click();
    await dialog.getByLabel('Name', { exact: true }).fill('plain');
    await dialog.getByLabel('Virtual host').selectOption('shop');
    await dialog.getByLabel('Pattern').fill('^unused$');
    await dialog.getByLabel('Definition').fill('max-length: 1');
    await save();
    assert.deepEqual((await read('policies/shop/plain')).definition, { 'max-length': 1 });
  });

  for (const [place, button] of [
    ['queues', 'Add a queue'],
    ['exchanges', 'Add an exchange'],
  ]) {
    await test(`"${button}" offers the virtual host of the list`, async () => {
      await visit(`${place}?vhost=shop`);
      await page.getByRole('button', { name: button }).click();
      await dialog.getByLabel('Name').fill('added');
      await dialog.getByRole('option', { name: '/', exact: true }).waitFor({ state: 'attached' });
      assert.equal(await dialog.getByLabel('Virtual host').inputValue(), 'shop');
      await save();
      await ask('DELETE', `${place}/shop/added`);
    });
  }

  for (const refusal of [
    ['policies', 'Add a policy', 'policies/shop/for-all', { name: 'for-all', pattern: 'x' }],
    ['users', 'Add a user', 'users/tagged', { name: 'tagged', password: 'other' }],
    ['users', 'Add permissions', 'permissions/shop/guest', { read: '' }],
    ['vhosts', 'Add a virtual host', 'vhosts/shop?columns=description', { name: 'shop' }],
  ]) {
    await testRefusal(...refusal);
  }
}

async function testSettings() {
  await test("a form waits for the node's table of settings, and shows its fields", async () => {
    const row = { key: 'expires', kind: 'integer', label: 'Idle', add: [], edit: [], policy: true };
    let answer = { status: 404, json: { error: 'Object Not Found', reason: 'Not Found' } };
    await page.route('**/api/queue-settings', (route) => route.fulfill(answer));
    await visit('policies');
    const add = page.getByRole('button', { name: 'Add a policy' });
    assert.ok(await add.isDisabled());
    answer = { json: [row] };
    await add.click();
    await page.unroute('**/api/queue-settings');
    await dialog.getByLabel('Name', { exact: true }).fill('idle');
    await dialog.getByLabel('Virtual host').selectOption('shop');
    await dialog.getByLabel('Pattern').fill('^unused$');
    await dialog.getByLabel('Idle').fill('5000');
    await save();
    assert.deepEqual((await read('policies/shop/idle')).definition, { expires: 5000 });
  });
}

async function main() {
  const browser = await launch();
  page = await browser.newPage();
  page.setDefaultTimeout(20000 * SLOW);
  dialog = page.getByRole('dialog');
  await ask('PUT', 'vhosts/shop', { description: 'The shop', tags: 'production' });
  for (const [path, body] of OBJECTS) await ask('PUT', path, body);
  await logIn(page);

  await testUntouchedForms();
  await testEdits();
  await testAddForms();
  await testSettings();

  await ask('DELETE', 'vhosts/shop');
  for (const path of Object.keys(USERS)) await ask('DELETE', path);
  await finish(browser);
}

main();
