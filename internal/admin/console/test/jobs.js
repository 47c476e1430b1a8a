// The daily work in Chromium, against a fleet that sells an API. Each change is judged by what clients get afterwards.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { click, confirm, count, go, inspect, login, openEveryView, page, runCases, see, seeDiff } from './page.js';
import { ADMIN, load, startMembers, until, VIEWER } from './rig.js';
import { ABUSER, CROWD, keyOf, NEIGHBOUR, PAST_DAYS, startCrowd, startShop, usedOn } from './shop.js';

const MOST_CLICKS = 5;

let shop;

/** Does a job from the first page, and counts the clicks that the page gets. */
const job = steps => async t => {
  await go('now');
  await page.evaluate(() => {
    window.clicks = 0;
    document.onclick = e => {
      if (e.isTrusted) window.clicks++;
    };
  });
  await steps();
  const clicks = await page.evaluate('clicks');
  t.diagnostic(`${clicks} clicks`);
  assert.ok(clicks > 0 && clicks <= MOST_CLICKS, `${clicks} clicks`);
};

async function find(customer) {
  await click('.search input');
  await page.keyboard.type(customer);
  await click('[role=option]', customer);
  await see('h1', customer);
}

const press = (row, hasText, label) =>
  page.locator(row, { hasText }).getByRole('button', { name: label, exact: true }).first().click();

async function undo(diff) {
  await click('.notice button', 'Undo');
  await confirm(diff);
}

/** Waits until each gateway has answered a request with that status. */
async function everywhere(status, path, headers) {
  for (const gateway of shop.gateways)
    await until(`${path} gets ${status}`, async () => (await gateway.status(path, headers)) === status);
}

const ordersGet = (status, customer, key = keyOf(customer)) => everywhere(status, '/orders/1', { 'x-api-key': key });
const from = address => ({ 'x-forwarded-for': address });

/** Returns how many of 20 logins at once pass. */
async function logins(address) {
  const statuses = await Promise.all(
    Array.from({ length: 20 }, () => shop.gateways[2].status('/login', from(address))),
  );
  return statuses.filter(status => status === 200).length;
}

async function start() {
  shop = await startShop();
}

runCases('daily work', start, {
  async 'a viewer sees a customer, and gets no buttons'() {
    await page.goto(`${shop.gateways[0].url}/#/customers/acme`);
    const identified = page.waitForResponse('**/whoami');
    await login(VIEWER);
    await identified;
    await see('.api-keys', 'production');
    assert.equal(await count('.action'), 0);
    await click('button', 'Sign out');
    await login(ADMIN);
  },

  'job: look into an anomaly': job(async () => {
    await click('.state a', 'Traffic for globex is unusual');
    await see('h1', /globex.*× the usual requests/);
    await see('.strip-labels', /Observed150Usual\d/);
    assert.match(await page.getAttribute('.band', 'd'), /^M\d/);
    await inspect('anomaly');
    await click('button', 'Mark as false alarm');
    await confirm(/false_alarm.*true/);
    await see('h1 .tag', 'false alarm');
    const open = async () => (await shop.gateways[1].api('anomalies?status=open')).anomalies.length;
    const firing = async () => (await shop.gateways[2].api('alerts')).alerts.some(a => a.kind === 'anomaly');
    await shop.settled();
    await shop.hour(150);
    assert.equal(await open(), 0, 'the same traffic is still an anomaly');
    await until('the alert ends', async () => !(await firing()));
    await shop.hour(400);
    assert.equal(await open(), 1, 'much more traffic is no anomaly');
  }),

  'job: raise a customer’s limit': job(async () => {
    shop.abuse(); // not before, because it would be an anomaly too
    assert.equal(await shop.order('initech', 25), 20);
    await find('initech');
    await see('.left li', /monthly0 left.*The quota is used up/);
    await see('.refusals', /monthly5/);
    await press('.left li', 'monthly', 'Raise limit');
    await page.fill('[name=limit]', '30');
    await seeDiff(/limit2030.*untilunset\w+ 1, /);
    await inspect('raise');
    await confirm();
    await see('.left li', /10 left.*30 per month \(custom limit until/);
    await shop.settled();
    assert.equal(await shop.order('initech', 15), 10);
  }),

  'job: top up a customer': job(async () => {
    await find('initech');
    await press('.left li', 'monthly', 'Top up');
    await page.fill('[name=units]', '7');
    await confirm(/unitsunset7/);
    await see('.left li', /7 left.*30 per month.*Top-ups add 7/);
    await inspect('top-up');
  }),

  'job: cancel a top-up': job(async () => {
    await find('initech');
    await press('.top-ups tr', 'monthly', 'Cancel top-up');
    await confirm(/units7/);
    await see('.top-ups tr', /canceled/);
  }),

  'job: see a customer’s bill': job(async () => {
    assert.equal(await shop.order('ada@example.com', 120), 120);
    await find('ada@example.com');
    await see('.invoice tr', /calls120 units at 0.01 each1\.20/);
    const [{ total }] = (await shop.gateways[2].api('invoice?customer=ada@example.com')).invoices;
    await see('.total', `${total} EUR`);
    const [download] = await Promise.all([page.waitForEvent('download'), click('button', 'Download')]);
    assert.ok(readFileSync(await download.path(), 'utf8').includes(total));
  }),

  'job: block an abuser': job(async () => {
    await see('.over li', /203.0.113.7.*3 gateways/);
    assert.equal(await page.locator('.over li', { hasText: ABUSER }).count(), 1);
    await press('.over li', ABUSER, 'Block');
    await confirm(`ip=${ABUSER}`);
    await everywhere(403, '/status', from(ABUSER));
    await everywhere(200, '/status', from(NEIGHBOUR));
  }),

  'job: undo a change': job(async () => {
    await click('nav a', 'Changes');
    await see('.changes li', ABUSER);
    await inspect('changes');
    await press('.changes li', ABUSER, 'Undo');
    await confirm(/ip=203.0.113.7unset/);
    await everywhere(200, '/status', from(ABUSER));
  }),

  async 'a month of usage, by day'() {
    await go('customers/acme');
    await see('section:not(.billed) .strip-plot');
    await inspect('customer');
    await page.press('section:not(.billed) .strip-plot', 'Home');
    await see('.strip-labels', `Admitted${usedOn(PAST_DAYS).toLocaleString('en')}Not admitted`);
    await go('usage');
    await see('.busiest tbody tr:first-child', 'acme');
    await inspect('usage');
    await click('button', '24 hours');
    await see('.strip-plot[aria-valuemax="23"]');
    await go('routes');
    await see('.routes tr', /login.*app.*logins[1-9]/);
    await see('.routes .paths', 'Most failing and slowest paths');
    await inspect('routes');
  },

  async 'a change made meanwhile is not overwritten, by a change or by its Undo'() {
    const theirs = limit => shop.gateways[1].api('customers/hooli', 'PATCH', { limits: { monthly: { limit } } });
    const stored = async () => (await shop.gateways[2].api('customers/hooli')).limits.monthly.limit;
    await go('customers/hooli');
    await press('.left li', 'monthly', 'Raise limit');
    await seeDiff(/limit2040/);
    await theirs(77);
    await click('dialog .do');
    await see('dialog [role=alert]', 'ops changed this while you were editing');
    assert.equal(await stored(), 77);
    await click('dialog button', 'Keep my value');
    await confirm(/7740/);
    await theirs(88);
    await click('.notice button', 'Undo');
    await see('dialog .failed', /changed the customer hooli again/);
    await see('dialog .do[aria-disabled=true]');
    await page.keyboard.press('Escape');
    assert.equal(await stored(), 88);
  },

  async 'by keyboard alone: find a customer, suspend it, and undo that'() {
    async function tabTo(label) {
      for (let i = 0; (await page.evaluate('document.activeElement.textContent')) !== label; i++) {
        assert.ok(i < 40, `Tab does not reach ${label}`);
        await page.keyboard.press('Tab');
      }
      await page.keyboard.press('Enter');
    }
    await go('fleet');
    await page.keyboard.press('/');
    await page.keyboard.type('acme');
    await page.keyboard.press('Enter');
    await see('h1:focus', 'acme');
    await see('button', 'Suspend');
    await tabTo('Suspend');
    await seeDiff(/suspendedunsettrue/);
    await page.keyboard.press('Enter');
    await ordersGet(403, 'acme');
    await see('button:focus', 'Resume');
    await tabTo('Undo');
    await seeDiff(/suspendedtrueunset/);
    await page.keyboard.press('Enter');
    await ordersGet(200, 'acme');
  },

  async 'a plan changes, and an API key is created and revoked'() {
    await go('customers/initech');
    await click('button', 'Use plan limit');
    await confirm(/limit3020/);
    await click('button', 'Change plan');
    await see('dialog', 'No changes to apply');
    await page.selectOption('[name=plan]', 'gold');
    await confirm(/planfreegold/);
    await ordersGet(200, 'initech');
    await click('button', 'Create API key');
    await page.fill('[name=name]', 'ci');
    await confirm(/nameunsetci/);
    const key = await page.textContent('dialog pre');
    await inspect('key');
    await click('dialog button', 'Close');
    await ordersGet(200, 'initech', key);
    await press('.api-keys tr', /ciactive/, 'Revoke');
    await see('dialog .final', 'cannot be undone');
    await confirm(/revoked/);
    await see('.notice', /revoked.Dismiss/);
    await ordersGet(401, 'initech', key);
  },

  async 'an API key is rotated, with and without an overlap'() {
    async function rotate(overlap) {
      await press('.api-keys tr', 'production', 'Rotate');
      await page.selectOption('[name=overlap]', overlap);
      if (overlap === '0') await see('dialog .final', 'cannot be undone');
      else await inspect('rotate');
      await confirm(/activerotated/);
      const key = await page.textContent('dialog pre');
      await click('dialog button', 'Close');
      await ordersGet(200, 'initech', key);
      return key;
    }
    const second = await rotate('24h');
    await see('.api-keys tr', /active until.*\(rotated\)/);
    await ordersGet(200, 'initech');
    assert.equal(await count('.api-keys button:text-is("Rotate")'), 1);
    await rotate('0');
    await ordersGet(401, 'initech', second);
  },

  async 'an exemption, and a what-if that is applied'() {
    await go('limits/logins');
    await press('.detail .keys li', NEIGHBOUR, 'Exempt');
    await confirm(/unlimited.*ip == "198.51.100.4"/);
    await until('it is exempt', async () => (await logins(NEIGHBOUR)) === 20);
    await undo(/unlimitedunset/);
    await until('it is limited again', async () => (await logins(NEIGHBOUR)) < 20);
    for (const field of await page.locator('.dial .number').all()) await field.fill('500');
    await see('.whatif .lead', /would have limited 0%/);
    await click('button', 'Apply');
    await confirm(/limit2500/);
    await until('the limit is higher', async () => (await logins(ABUSER)) === 20);
  },

  async 'a customer is exempt until a date'() {
    await shop.order('umbrella', 30);
    await go('limits/monthly');
    await press('.detail .keys li', 'umbrella', 'Exempt');
    await confirm(/unlimited.*until/);
    await ordersGet(200, 'umbrella');
    await undo(/limitunlimited20/);
    await ordersGet(429, 'umbrella');
  },

  async 'a block by hand, and its end'() {
    await click('button', 'Add block');
    await page.fill('[name=value]', '10.1.2.3/8');
    await see('dialog .failed', '10.0.0.0/8');
    await page.fill('[name=value]', '192.0.2.0/24');
    await confirm('ip=192.0.2.0/24');
    await everywhere(403, '/status', from('192.0.2.9'));
    await press('.blocks li', '192.0.2.0/24', 'Unblock');
    await confirm();
    await everywhere(200, '/status', from('192.0.2.9'));
  },

  async 'an alert is silenced'() {
    const silenced = async () =>
      (await shop.gateways[2].api('alerts')).alerts.some(a => a.labels.key === 'umbrella' && a.silenced_by);
    await go('alerts');
    await press('.firing li', 'umbrella', 'Silence');
    await confirm(/keyunsetumbrella/);
    await until('it is silenced', silenced);
    await see('.silences', 'key=umbrella');
    await inspect('alerts');
    await go('changes');
    await press('.changes li', 'silence', 'Undo');
    await confirm(/keyumbrellaunset/);
    await until('it is heard again', async () => !(await silenced()));
  },

  async 'a switch is turned off'() {
    const seen = async () => (await fetch(`http://${shop.gateways[2].address}/login`)).headers.get('x-switches');
    await until('it is on', async () => (await seen()) === 'passkeys');
    await go('switches');
    await press('.switches li', 'passkeys', 'Turn off');
    await confirm(/stateonoff/);
    await until('it is off', async () => (await seen()) === '');
    await inspect('switches');
    await undo();
    await until('it is on again', async () => (await seen()) === 'passkeys');
  },

  async 'the gap that a killed gateway leaves is accepted'() {
    await shop.gateways[2].status('/status'); // an idle gateway would leave no gap
    await shop.gateways[2].kill();
    await shop.gateways[2].start();
    await until('there is a gap', async () =>
      (await shop.gateways[0].api('usage/gaps')).gaps.some(gap => gap.kind === 'killed'),
    );
    await go('usage');
    await press('.gaps li', 'killed', 'Accept');
    await page.fill('[name=note]', 'ticket 4711');
    await confirm(/openaccepted/);
    await see('.gaps li', /accepted.*By ops.*ticket 4711/);
    assert.equal(
      (await shop.gateways[1].api('usage/gaps?all=true')).gaps.find(gap => gap.kind === 'killed').accepted.by,
      'ops',
    );
  },

  async 'every view opens for an admin and for a viewer'() {
    await openEveryView();
    await click('button', 'Sign out');
    await login(VIEWER);
    await openEveryView();
  },

  async '100,000 customers'() {
    await Promise.all(shop.gateways.map(gateway => gateway.kill()));
    const gateway = await startCrowd();
    const sizes = [];
    page.on(
      'response',
      response =>
        response.url().startsWith(`${gateway.url}/api/`) && sizes.push(Number(response.headers()['content-length'])),
    );
    await page.goto(`${gateway.url}/#/customers`);
    await see('main', '100K customers');
    await inspect('customers');
    await click('button', 'Next');
    await see('.customers tbody tr:first-child', 'customer-00050');
    assert.equal(await count('.customers tbody tr'), 50);
    await go('usage');
    await see('.busiest tbody tr:first-child', `customer-${CROWD - 2}`);
    await see('main', 'and 99,979 more');
    await click('.search input');
    await page.keyboard.type('mer'); // every name has it, and this customer is the last of them
    await see('[role=option]:first-child', /^mercustomer, free/);
    await inspect('search');
    await page.keyboard.press('Enter');
    await click('button', 'Suspend');
    await confirm(/suspended/);
    assert.equal(await gateway.status('/orders/1', { 'x-api-key': keyOf('mer') }), 403);
    assert.ok(Math.max(...sizes) < 100e3, `a response has ${Math.max(...sizes)} bytes`);
  },
});

let guarded;

async function startGuarded() {
  guarded = await startMembers({
    auth: { failures: 1 },
    routes: [{ name: 'api', respond: { body: 'ok' }, auth: { require: ['key'] } }],
  });
  load(guarded.slice(0, 2), ['a-wrong-key'], () => '/', 'x-api-key');
}

runCases('wrong credentials', startGuarded, {
  async 'a gateway that never saw the address names it, and blocks it'() {
    await page.goto(`${guarded[2].url}/console/`);
    await login(ADMIN);
    await see('.now .over li', /127\.0\.0\.1.*auth\.failures.*Block/);
    await click('.problems a', '127.0.0.1 is sending invalid credentials');
    await see('.suspects li', 'Seen on 2 gateways');
    await inspect('suspects');
    await press('.suspects li', '127.0.0.1', 'Block');
    await confirm('ip=127.0.0.1');
    await until('it is blocked', async () => (await guarded[0].status('/')) === 403);
  },
});
