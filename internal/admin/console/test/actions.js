// Actions on customers and keys, and their money, in Chromium. The gateway is in Berlin, and the browser is not.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import http from 'node:http';
import { click, confirm, count, go, inspect, login, page, runCases, see, seeDiff } from './page.js';
import { ADMIN, listen, startGateway, times, until } from './rig.js';

const ZONE = 'Europe/Berlin';
const YEAR = new Date().getFullYear() + 1;
const SCOPED = { metrics: 'metrics-token-0123456789', customers: 'customers-token-0123456789' };
const now = new Date();
const lastMonth = new Date(Date.UTC(now.getUTCFullYear(), now.getUTCMonth() - 1, 15));

let gateway;

/** A model's server. Each call has 1,000 output tokens, which cost 1 EUR. */
function startModel() {
  const body = JSON.stringify({ usage: { prompt_tokens: 0, completion_tokens: 1000 } });
  const server = http.createServer((_, response) => response.setHeader('content-type', 'application/json').end(body));
  return listen(server.unref());
}

async function start() {
  const route = (name, more) => ({ name, match: { path: `/${name}` }, respond: { body: 'ok' }, ...more });
  const auth = { require: ['key'] };
  const quota = { algorithm: 'quota', window: 'month', timezone: ZONE };
  const hourly = { limit: 1, window: '1h' };
  const tokens = ['input', 'output'].map(name => ({ name, measure: `${name}_tokens`, currency: 'EUR', price: 0.001 }));
  const overrides = [
    { from: `${YEAR}-02-01`, amount: 69 },
    { from: '2020-01-01', amount: 59 },
  ];
  const config = {
    admin: {
      tokens: Object.entries({ admin: ADMIN, ...SCOPED }).map(([role, token]) => ({ name: role, role, token })),
    },
    usage: { timezone: ZONE },
    dimensions: ['tenant', 'user'].map(name => ({ name, from: `header:x-${name}` })),
    pools: [{ name: 'model', endpoints: [{ address: await startModel() }] }],
    routes: [
      route('api', { auth }),
      route('staff', { auth }),
      { name: 'chat', match: { path: '/v1/*' }, pool: 'model', api: 'openai', auth },
      ...['user', 'tenant', 'pair', 'login'].map(name => route(name)),
    ],
    policies: [
      { ...quota, name: 'monthly', dimensions: ['customer'], limit: 1000, routes: ['api'] },
      {
        name: 'credit',
        algorithm: 'quota',
        window: 'never',
        dimensions: ['customer'],
        limit: 1,
        cost: 'request.price',
        settle: 'response.price',
        prepaid: true,
        routes: ['chat'],
      },
      { ...hourly, name: 'per-user', dimensions: ['user'], routes: ['user'] },
      { ...quota, name: 'per-tenant', dimensions: ['tenant'], limit: 1, routes: ['tenant'] },
      { ...hourly, name: 'per-pair', dimensions: ['user', 'tenant'], routes: ['pair'] },
      { ...hourly, name: 'logins', dimensions: ['user'], routes: ['login'], penalty: '1h' },
      ...['zone-1799', 'zone-1798', 'zone-1797', 'zone-17'].map(name => ({ ...hourly, name, when: 'false' })),
    ],
    plans: [
      { name: 'free', limits: { monthly: { limit: 2 } } },
      { name: 'prepaid', limits: { credit: { limit: 1e6 } }, prices: tokens },
      {
        name: 'gold',
        fee: { amount: 49, currency: 'EUR', overrides },
        prices: [{ name: 'calls', currency: 'EUR', price: 0.01 }],
      },
    ],
  };
  const past = [{ at: lastMonth, rows: [{ customer: 'ghost', route: 'api', requests: 3, units: 3 }] }];
  gateway = await startGateway('actions', config, { past });
  const plans = { acme: 'gold', bolt: 'free', cora: 'prepaid', dune: 'free', echo: 'free' };
  const rows = [...Object.entries(plans), ...times(2000, i => [`Tenant-${i}`, 'free'])];
  const lines = rows.map(([name, plan]) => `${name},${plan},${keyOf(name)}`);
  await gateway.api('api-keys/import', 'POST', ['customer,plan,key', ...lines].join('\n'));
}

const keyOf = customer => `key-of-${customer}-0123456789`;
const withKey = key => gateway.status('/api', { 'x-api-key': key });
const as = (path, tenant, user) => gateway.status(path, { 'x-tenant': tenant, 'x-user': user });
const press = (row, hasText, label) =>
  page.locator(row, { hasText }).getByRole('button', { name: label, exact: true }).first().click();

/** Sends a customer's requests, and returns how many pass. */
async function order(customer, requests) {
  let passed = 0;
  for (let i = 0; i < requests; i++) if ((await withKey(keyOf(customer))) === 200) passed++;
  return passed;
}

async function chat(customer) {
  const response = await fetch(`http://${gateway.address}/v1/chat/completions`, {
    method: 'POST',
    headers: { 'x-api-key': keyOf(customer), 'content-type': 'application/json' },
    body: JSON.stringify({ model: 'small', max_tokens: 10, messages: [{ role: 'user', content: 'hi' }] }),
  });
  await response.arrayBuffer();
  return response.status;
}

/** Matches a time as Berlin's clocks show it. */
function inBerlin(time) {
  const date = new Date(time).toLocaleDateString('en', { dateStyle: 'medium', timeZone: ZONE });
  return `${date}, ${new Date(time).toLocaleTimeString('de', { timeStyle: 'short', timeZone: ZONE })} ${ZONE}`;
}

runCases('actions and money', start, {
  async 'a token that can’t use the console leads back to the form'() {
    await page.goto(`${gateway.url}/#/plans`);
    for (const [role, text] of Object.entries({ metrics: 'only read /metrics', customers: 'only manage customers' })) {
      await login(SCOPED[role]);
      await see('form [role=alert]', text);
      await inspect('wrong-role');
      await page.reload();
      await see('h1', 'Sign in');
    }
    await login(ADMIN);
  },

  async 'a plan shows today’s fee, the next one, and its credit in money'() {
    await see('.plans li', new RegExp(`gold.*Fee59 EUR a month.*69 EUR a month from Feb 1, ${YEAR}, 00:00`));
    await see('.plans li', /prepaid.*credit: 1\.00 EUR in total/);
    await inspect('fees');
  },

  async 'a reset spares the same key in another policy'() {
    for (const path of ['/user', '/tenant'])
      assert.deepEqual([await as(path, '42', '42'), await as(path, '42', '42')], [200, 429]);
    await go('limits/per-user');
    await press('.detail .keys li', '42', 'Reset');
    await see('dialog h2', 'Reset 42 in per-user');
    await inspect('reset');
    await confirm();
    assert.equal(await as('/user', '42', '42'), 200);
    assert.equal(await as('/tenant', '42', '42'), 429);
  },

  async 'a block starts with the narrowest part of a key, and offers the others'() {
    for (let i = 0; i < 2; i++) await as('/pair', 'acme', 'mallory');
    await go('limits/per-pair');
    await press('.detail .keys li', 'mallory', 'Block');
    await seeDiff('user=mallory');
    await inspect('block-choice');
    await confirm();
    assert.deepEqual([await as('/pair', 'acme', 'mallory'), await as('/pair', 'acme', 'alice')], [403, 200]);
    await press('.detail .keys li', 'mallory', 'Block');
    await page.selectOption('[name=dimension]', 'tenant');
    await confirm('tenant=acme');
    assert.equal(await as('/pair', 'acme', 'bob'), 403);
  },

  async 'an exemption of one user spares the customer’s other users'() {
    const policy = { name: 'staff', dimensions: ['customer', 'user'], limit: 1, window: '1h', routes: ['staff'] };
    await gateway.api('policies', 'POST', policy);
    const ask = user => gateway.status('/staff', { 'x-api-key': keyOf('Tenant-5'), 'x-user': user });
    for (const user of ['ann', 'ann', 'ben']) await ask(user);
    await go('limits/staff');
    await press('.detail .keys li', 'Tenant-5:ann', 'Exempt');
    await confirm(/unlimited/);
    assert.deepEqual([await ask('ann'), await ask('ben')], [200, 429]);
  },

  async 'a key that lacks its value is blocked by its address'() {
    for (let i = 0; i < 2; i++) await gateway.status('/user');
    await go('limits/per-user');
    await press('.detail .keys li', 'ip=127.0.0.1', 'Block');
    await confirm(/unsetip=127\.0\.0\.1/);
    assert.equal(await gateway.status('/user'), 403);
    await gateway.api('unblock', 'POST', { dimension: 'ip', value: '127.0.0.1' });
  },

  async 'a block of every address gets a warning'() {
    await click('button', 'Add block');
    await page.fill('[name=value]', '0.0.0.0/0');
    await see('dialog .preview', 'covers every IPv4 address');
    await page.keyboard.press('Escape');
  },

  async 'Lift shows a readable time'() {
    assert.deepEqual([await as('/login', 't', 'eve'), await as('/login', 't', 'eve')], [200, 429]);
    await press('.penalties li', 'eve', 'Lift');
    await confirm(/until\w{3} \d+, (\d{4}, )?\d\d:\d\dnow/);
    assert.equal(await as('/login', 't', 'eve'), 200);
  },

  async 'Enter opens the name that was typed'() {
    for (const [typed, title] of Object.entries({ 'tenant-17': 'Tenant-17', 'zone-17': 'zone-17' })) {
      await page.fill('.search input', typed);
      await page.keyboard.press('Enter');
      await see('h1', new RegExp(`^${title}$`));
    }
  },

  async 'Back returns to the customers’ filter and page'() {
    await go('customers');
    await page.fill('.tools input', 'tenant-1');
    await page.selectOption('[aria-label=Plan]', 'free');
    await see('main', '1,111 customers');
    await click('button', 'Next');
    await see('.customers tbody tr:first-child', 'Tenant-1043');
    await click('.customers a');
    await see('h1', 'Tenant-1043');
    await page.goBack();
    await see('.customers tbody tr:first-child', 'Tenant-1043');
    assert.equal(await page.inputValue('.tools input'), 'tenant-1');
    assert.equal(await page.inputValue('[aria-label=Plan]'), 'free');
  },

  async 'a scheduled plan change is shown, and stays until it is canceled'() {
    const next = async () => (await gateway.api('customers/bolt')).next?.plan;
    await go('customers/bolt');
    await click('button', 'Change plan');
    await page.selectOption('[name=plan]', 'gold');
    await page.fill('[name=from]', `${YEAR}-01-20`);
    await confirm(/Jan 20/);
    await see('.scheduled', `gold on Jan 20, ${YEAR}, 00:00 ${ZONE}`);
    assert.equal(await order('bolt', 3), 2);
    await click('button', 'Change plan');
    await see('dialog', /replaces the scheduled change to gold.*No changes to apply/);
    await inspect('scheduled');
    await page.press('[name=note]', 'Enter');
    await page.keyboard.press('Escape');
    assert.equal(await next(), 'gold');
    await click('button', 'Cancel plan change');
    await confirm(/goldunset/);
    assert.equal(await next(), undefined);
    assert.equal(await order('bolt', 1), 0);
  },

  async 'a custom limit ends on the day that was typed, and keeps that end'() {
    const end = `Jan 20, ${YEAR}, 00:00 ${ZONE}`;
    await press('.left li', 'monthly', 'Raise limit');
    await page.fill('[name=until]', `${YEAR}-01-20`);
    await confirm(end);
    await see('.left li', `4 per month (custom limit until ${end})`);
    assert.equal(await order('bolt', 3), 2);
    await press('.left li', 'monthly', 'Raise limit');
    await page.fill('[name=limit]', '5');
    const until = `${YEAR}-03-01T09:30:00+01:00`;
    await gateway.api('customers/bolt', 'PATCH', { limits: { monthly: { limit: 4, until } } });
    await page.fill('[name=note]', 'one more');
    await page.waitForFunction(date => document.querySelector('[name=until]').value === date, until.slice(0, 10));
    await confirm(/limit45$/);
    assert.deepEqual((await gateway.api('customers/bolt')).limits.monthly, { limit: 5, until });
    assert.equal(await order('bolt', 2), 1);
  },

  async 'a balance is exact, and a top-up is not a part of the limit'() {
    await go('customers/dune');
    await see('h1', 'dune');
    await press('.left li', 'monthly', 'Top up');
    await page.fill('[name=units]', '1.5');
    await see('dialog .failed', 'whole number');
    await page.fill('[name=units]', '1234567');
    await confirm('1,234,567');
    await see('.left li', /1,234,569 left.*2 per month \(plan limit\)\. Top-ups add 1,234,567\./);
    assert.equal(await order('dune', 30), 30);
    await click('nav a', 'Customers');
    await see('.customers');
    await page.goBack();
    await see('.left li', '1,234,539 left');
  },

  async 'money is typed and shown in its currency'() {
    assert.equal(await chat('cora'), 200);
    await until('the credit is used up', async () => (await chat('cora')) !== 200);
    await go('customers/cora');
    await see('.left li', 'credit0.00 EUR left');
    await press('.left li', 'credit', 'Top up');
    await page.fill('[name=units]', '20,5');
    await see('dialog .failed', 'Enter an amount in EUR');
    await page.fill('[name=units]', '20.07');
    await seeDiff('20.07 EUR');
    await inspect('money');
    await confirm();
    assert.equal((await gateway.api('customers/cora')).top_ups[0].units, 20070000);
    assert.equal(await chat('cora'), 200);
    await see('.left li', '19.07 EUR left');
    await press('.left li', 'credit', 'Raise limit');
    await confirm('2.00 EUR');
    assert.equal((await gateway.api('customers/cora')).limits.credit.limit, 2e6);
    await inspect('credit');
    await go('limits/credit');
    await see('.plan-limits tr', 'prepaid1.00 EUR in total');
    await see('.detail .keys li', /cora2\.00 EUR of [\d.]+ EUR in total/);
  },

  async 'a policy’s limit of money is typed and compared in its currency'() {
    const { algorithm, window, cost, settle } = await gateway.api('policies/credit');
    const policy = { name: 'cap', dimensions: ['customer'], limit: 5e6, algorithm, window, cost, settle };
    await gateway.api('policies', 'POST', policy);
    await page.reload();
    await go('limits/cap');
    await click('.detail button', 'Edit');
    await page.fill('dialog [name=limit]', '20');
    await confirm(/limit\s*5\.00 EUR\s*20\.00 EUR/);
    assert.equal((await gateway.api('policies/cap')).limit, 20e6);
    await gateway.api('policies/cap', 'DELETE');
  },

  async 'two keys with one name have different dialogs'() {
    const create = () => gateway.api('api-keys', 'POST', { customer: 'echo', name: 'twin' });
    const [kept, revoked] = [await create(), await create()];
    await go('customers/echo');
    await press('.api-keys tr', revoked.id, 'Revoke');
    await see('dialog h2', `twin (${revoked.id})`);
    await inspect('revoke');
    await confirm(/revoked/);
    assert.deepEqual([await withKey(kept.key), await withKey(revoked.key)], [200, 401]);
  },

  async 'a key’s expiry has its hour and zone'() {
    await click('button', 'Create API key');
    await see('dialog', `At the start of this day (${ZONE})`);
    await page.fill('[name=expires]', `${YEAR}-01-20`);
    await confirm(`Jan 20, ${YEAR}, 00:00 ${ZONE}`);
    await click('dialog button', 'Close');
    await see('.api-keys tr', `active until Jan 20, ${YEAR}, 00:00 ${ZONE}`);
    await inspect('expiry');
  },

  async 'a rotation names the real end, and a slow one can’t be canceled'() {
    const old = await gateway.api('api-keys', 'POST', { customer: 'echo', name: 'brief', expires: '30h' });
    await go('plans');
    await see('.plans');
    await go('customers/echo');
    await press('.api-keys tr', old.id, 'Rotate');
    const choices = await page.locator('[name=overlap] option').allTextContents();
    assert.deepEqual(choices, ['immediately', 'in 1 hour', 'in 1 day', 'when it expires']);
    await page.selectOption('[name=overlap]', { label: 'when it expires' });
    await see('dialog .stake', `The old key stops working on ${inBerlin(old.expires)}`);
    await inspect('real-end');

    const slow = Promise.withResolvers();
    await page.route('**/rotate?*', route => slow.promise.then(() => route.continue()));
    await click('dialog .do');
    await see('dialog [role=status]', 'Applying');
    assert.ok(await page.isDisabled('dialog button:text-is("Cancel")'));
    for (let i = 0; i < 3; i++) await page.keyboard.press('Escape');
    slow.resolve();
    assert.equal(await withKey(await page.textContent('dialog[open] pre')), 200);
    assert.equal((await gateway.api(`api-keys/${old.id}`)).expires, old.expires);
    await click('dialog button', 'Close');
  },

  async 'one unit is singular'() {
    assert.equal(await order('acme', 1), 1);
    await go('customers/acme');
    await see('.invoice tr', '1 unit at 0.01');
    const [file] = await Promise.all([page.waitForEvent('download'), click('button', 'Download')]);
    assert.match(readFileSync(await file.path(), 'utf8'), /1<br><small>unit</);
  },

  async 'Invoices and Usage are read again when they are opened, and give their time'() {
    const total = async () => (await gateway.api('invoice/top')).totals.EUR;
    await click('nav a', 'Usage');
    await see('.busiest tr', /^acme1/);
    await click('nav a', 'Invoices');
    await see('h2', `${await total()} EUR`);
    await see('.as-of', /As of \d\d:\d\d:\d\d/);
    await inspect('as-of');
    assert.equal(await order('acme', 25), 25);
    await click('nav a', 'Invoices');
    await see('h2', `${await total()} EUR`);
    await click('nav a', 'Usage');
    await see('.busiest tr', /^acme26/);
    await inspect('usage-as-of');
  },

  async 'a month with an unknown customer says what to fix'() {
    await go(`invoices/${lastMonth.toISOString().slice(0, 7)}`);
    await see('.lead', /Fix the problems below.*--allow-incomplete/);
    await see('main', /unknown to this gateway.*ghost.*list the customers in the configuration file/);
    assert.equal(await count('main :text("usage gaps")'), 0);
    await inspect('unknown-customer');
  },
});
