// Plans and invoices in Chromium, against one gateway that has last month's usage.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { click, confirm, count, go, inspect, page, runCases, see } from './page.js';
import { startGateway } from './rig.js';

const now = new Date();
const lastMonth = new Date(Date.UTC(now.getUTCFullYear(), now.getUTCMonth() - 1, 15));
const used = (customer, units) => ({ customer, route: 'api', requests: 3, units });

let gateway;

async function start() {
  const tokens = { name: 'tokens', currency: 'EUR', included: 1000, price: 2, per: 1000 };
  const config = {
    routes: [{ name: 'api', respond: { body: 'ok' }, auth: { require: ['key'] } }],
    policies: [{ name: 'rate', dimensions: ['customer'], limit: 5, window: '1s' }],
    plans: [
      { name: 'free' },
      { name: 'gold', limits: { rate: { limit: 100 } }, fee: { amount: 49, currency: 'EUR' }, prices: [tokens] },
    ],
    customers: [
      { name: 'acme', plan: 'gold', since: '2020-01-01' },
      { name: 'globex', plan: 'gold', since: '2020-01-01' },
      { name: 'hooli', plan: 'free' },
    ],
  };
  const past = [
    { at: lastMonth, rows: [used('acme', 6000), used('globex', 51000)] },
    { at: now, rows: [used('acme', 4000)] },
  ];
  gateway = await startGateway('billing', config, { past });
}

async function download(selector, label) {
  const [file] = await Promise.all([page.waitForEvent('download'), click(selector, label)]);
  return readFileSync(await file.path(), 'utf8');
}

runCases('billing', start, {
  async 'a plan leads to its customers'() {
    await page.goto(`${gateway.url}/#/plans`);
    await see('.plans li', /gold.*49 EUR a month.*1,000 included, then 2 EUR per 1,000 units.*rate: 100\/s/);
    await inspect('plans');
    await click('.plans a', '2 customers');
    await see('.customers', 'globex');
    assert.equal(await count('.customers tbody tr'), 2);
  },

  async 'a policy shows its limits by plan'() {
    await go('limits/rate');
    await see('.detail .lead', /5\/s.* by default/);
    assert.deepEqual(await page.locator('.plan-limits tbody tr > *').allTextContents(), [
      'free',
      '5/s (default)',
      '1',
      'gold',
      '100/s',
      '2',
    ]);
    await inspect('plan-limits');
  },

  async 'a customer’s chart has its units, not its requests'() {
    await go('customers/acme');
    await see('.billed .strip-labels', 'tokens (units)4,000');
    await inspect('billed');
  },

  async 'this month has a total, and no button to close it'() {
    await click('nav a', 'Invoices');
    await see('h2', '104.00 EUR in 2 invoices');
    assert.equal(await count('.action'), 0);
  },

  async 'last month is closed'() {
    await page.selectOption('[aria-label=Month]', { index: 1 });
    await see('h2', '208.00 EUR');
    await see('.invoices tbody tr:first-child', /globex.*149\.00/);
    await inspect('invoices');
    await click('button', 'Close month');
    await see('dialog', /2 invoices totaling 208\.00 EUR.*cannot be undone/);
    await confirm(/draftclosed/);
    await see('.lead', 'Closed on');
    assert.equal(await count('.action'), 0);
    assert.ok((await gateway.api('invoice?month=last')).closing);
  },

  async 'an invoice is found and downloaded'() {
    await page.fill('.tools input', 'ACME');
    await page.keyboard.press('Enter');
    await see('.invoices tbody tr:only-child', /acme.*-000001/);
    await click('button', 'Show');
    await see('.unfolded', '5,000 units at 2 per 1,000');
    await inspect('closed');
    assert.match(await download('.unfolded button', 'Download'), /59\.00/);
    assert.match(await download('button', 'Download CSV'), /globex/);
  },
});
