// The console in Chromium, against real gateways. The tests share one page and run in order.
import assert from 'node:assert/strict';
import {
  click,
  confirm,
  count,
  faults,
  go,
  inspect,
  login,
  openEveryView,
  page,
  runCases,
  see,
  seeDiff,
} from './page.js';
import {
  ADMIN,
  load,
  MARKUP,
  startFleet,
  startGateway,
  startLarge,
  startOverloaded,
  until,
  upstream,
  VIEWER,
} from './rig.js';

let fleet;

async function start() {
  fleet = await startFleet();
}

runCases('console', start, {
  async 'loading, then a gateway that never answers'() {
    const gateway = await startGateway('empty', { routes: [{ name: 'all', respond: { body: 'ok' } }] });
    const held = new Promise(resolve => page.route('**/status', resolve, { times: 1 }));
    await page.goto(`${gateway.url}/console/`);
    await see('[role=status]', 'Connecting to the gateway');
    const first = await held;
    await page.route('**/status', route => route.abort());
    await first.abort();
    await see('h1', 'is not responding');
    await page.unroute('**/status');
    await see('h1', 'All is well');
  },

  async 'empty views'() {
    await see('.state', 'No recent requests');
    await see('.nothing', 'No quota');
    for (const [view, title] of Object.entries({
      limits: 'No limits yet',
      'pools/%': 'No pools',
      fleet: 'Standalone gateway',
      customers: 'No customers yet',
      'customers/nobody': 'no customer',
      switches: 'No feature flags',
      alerts: 'No alerts are firing',
      'alerts/0': 'not found',
      usage: 'No requests in this period',
      changes: 'No changes yet',
    })) {
      await go(view);
      await see('main', title);
    }
    await openEveryView();
  },

  async 'buttons remain after the response cache fills up'() {
    await page.evaluate(async () => {
      for (let i = 0; i < 55; i++) {
        location.hash = `#/customers?search=${i}`;
        await new Promise(resolve => addEventListener('hashchange', resolve, { once: true }));
      }
    });
    await click('.action', 'Add customer');
    await page.fill('dialog [name=name]', 'acme');
    await confirm('acme');
    await see('.notice .action', 'Undo'); // This button is removed only after the next page has rendered.
    await go('customers?search=acme');
    await see('main a', 'acme');
    await see('.action', 'Add customer');
  },

  async "every view opens on the README's gateway, and an error stays in its view"() {
    const gateway = await startGateway('minimal', {
      pools: [{ name: 'api', endpoints: [await upstream()] }],
      routes: [{ name: 'all', pool: 'api' }],
      policies: [{ name: 'per-client', dimensions: ['ip'], limit: 100, window: '1s', burst: 200 }],
    });
    assert.equal(await gateway.status('/'), 200);
    await page.goto(`${gateway.url}/#/usage`);
    await see('.busiest tbody tr');
    await openEveryView();

    await go('now');
    await page.route('**/usage/gaps*', route => route.fulfill({ json: {} }));
    await go('usage');
    await see('.broken', 'The Usage page could not be shown');
    await go('pools');
    await see('main', 'api');
    await page.unroute('**/usage/gaps*');
    assert.match(faults.splice(0).join(), /toSorted/);
    await gateway.kill();
  },

  async 'routes show their guards'() {
    const auth = { require: ['key'], scopes: ['orders:read'] };
    const gateway = await startGateway('guards', {
      routes: [
        { name: 'office', match: { path: '/office/*' }, allow: ['10.0.0.0/8'] },
        { name: 'orders', match: { path: '/orders/*' }, auth },
        { name: 'open' },
      ].map(route => ({ ...route, respond: { body: 'ok' } })),
    });
    await page.goto(`${gateway.url}/#/routes`);
    await see('.routes tr', /office.*allows only 10\.0\.0\.0\/8/);
    await see('.routes tr', /orders.*key.*requires scope orders:read/);
    await gateway.kill();
  },

  async 'a policy that is off, and one that queues'() {
    const gateway = await startGateway('modes', {
      routes: [{ name: 'all', respond: { body: 'ok' } }],
      policies: [
        { name: 'unused', limit: 1, mode: 'off' },
        { name: 'patient', limit: 1, window: '1m', action: 'queue', max_wait: '1m' },
      ],
    });
    await page.goto(`${gateway.url}/#/limits/unused`);
    await see('.lead', 'This policy is off');
    await fetch(`http://${gateway.address}/`);
    await go('explain?url=/');
    await see('.way', 'queued for');
    await gateway.kill();
  },

  async 'a penalty is listed, explained and lifted'() {
    const gateway = await startGateway('penalties', {
      routes: [{ name: 'all', respond: { body: 'ok' } }],
      dimensions: [{ name: 'user', from: 'header:x-user' }],
      policies: [{ name: 'logins', dimensions: ['user'], limit: 1, window: '1h', penalty: { for: '1h', max: '24h' } }],
    });
    const user = { 'x-user': 'a/b <i>?' };
    assert.deepEqual([await gateway.status('/', user), await gateway.status('/', user)], [200, 429]);
    await page.goto(`${gateway.url}/#/limits/logins`);
    await see('.detail', 'doubling with each repeat');
    await see('.penalties', 'a/b <i>?');
    await inspect('penalties');
    await click('.penalties button', 'Lift');
    await confirm(/until/);
    await see('main', 'No keys are under a penalty');
    assert.equal(await gateway.status('/', user), 200);
    await gateway.kill();
  },

  async 'a caller who is exempt, and one whose limit is 0'() {
    const overrides = [
      { when: 'request.path == "/free"', limit: 'unlimited' },
      { when: 'request.path == "/shut"', limit: 0 },
    ];
    const gateway = await startGateway('extremes', {
      routes: [{ name: 'all', respond: { body: 'ok' } }],
      policies: [{ name: 'daily', dimensions: ['ip'], algorithm: 'quota', limit: 5, window: 'day', overrides }],
    });
    await page.goto(`${gateway.url}/#/explain?url=/free`);
    await see('.way .line', /unlimited\s*allowed/);
    await go('explain?url=/shut');
    await see('.way .gauge[aria-label^="100"]');
    await fetch(`http://${gateway.address}/shut`);
    await go('limits/daily');
    await see('.detail', 'unlimited if');
    await see('.detail .keys .gauge[aria-label^="100"]');
    await gateway.kill();
  },

  async 'odd keys are exempt exactly, or not at all'() {
    const gateway = await startGateway('odd', {
      dimensions: [{ name: 'user', from: 'header:x-user' }],
      routes: [{ name: 'all', respond: { body: 'ok' } }],
    });
    await gateway.api('policies', 'POST', { name: 'rate', dimensions: ['route', 'user'], limit: 1, window: '1h' });
    const odd = `a:b "c" \\ $\{HOME}`;
    const long = 'L'.repeat(300);
    load([gateway], [odd, long], () => '/', 'x-user');
    await page.goto(`${gateway.url}/#/limits/rate`);
    const buttons = text => page.locator('.detail .keys li', { hasText: text }).locator('.action');
    await buttons('HOME').getByText('Exempt').click();
    await confirm(/unlimited/);
    assert.equal(await gateway.status('/', { 'x-user': odd }), 200);
    await buttons('LLL').getByText('Block').click();
    await see('dialog', 'can’t be identified from this key');
    assert.equal(await buttons('LLL').getByText('Exempt').count(), 0);
    await gateway.kill();
  },

  async 'a drain takes one address of a host name'() {
    const gateway = await startLarge();
    await page.route('**/v1/pools', async route => {
      const [pool] = await gateway.api('pools');
      await route.fulfill({ json: [{ ...pool, endpoints: pool.endpoints.map(e => ({ ...e, name: 'api.test:80' })) }] });
    });
    await page.goto(`${gateway.url}/#/pools`);
    await click('button', '20 healthy endpoints');
    await click('button', 'Drain');
    await confirm(/drained/);
    await see('.statecell', 'draining');
    assert.equal(await count('.statecell.well'), 19);
    await page.unrouteAll({ behavior: 'wait' });
    await gateway.kill();
  },

  async 'a gateway without traffic shows the permits and the tenants of the fleet'() {
    const { gateways, stopLoad } = await startOverloaded();
    await page.goto(`${gateways[2].url}/#/pools`);
    await login(VIEWER);
    await see('.pool h2', 'is full');
    await see('.seats', /2 of 2 shared permits in use; \d+ waiting/);
    await see('.sharing', /3 gateways, coordinated by gw-\d/);
    await see('.tenants', MARKUP);
    await see('.tenants tr', /acme[45]\d%/);
    await inspect('shared-permits');
    await go(`explain?url=/&h=${encodeURIComponent('x-tenant: acme')}`);
    await see('.way', /acme\) accounts for \d+% of the recent work in the fleet/);
    stopLoad();
    await Promise.all(gateways.map(gateway => gateway.kill()));
  },

  async '500 policies and 200 endpoints'() {
    const gateway = await startLarge();
    await page.goto(`${gateway.url}/#/limits`);
    await click('button', 'Show all 500');
    assert.equal(await count('.policies tbody tr'), 500);
    await page.fill('main [type=search]', 'POLICY-499');
    assert.equal(await count('.policies tbody tr'), 1);
    await go('pools');
    await see('button', '20 healthy endpoints');
    await page.fill('main [type=search]', '127.0.0.1');
    assert.equal(await count('.endpoints tbody tr'), 200);
    await gateway.kill();
  },

  async 'a token is needed, and a viewer gets no buttons'() {
    await page.goto(`${fleet[0].url}/#/pools`);
    await login('wrong €');
    await see('[role=alert]', 'token is not valid');
    assert.equal(await page.evaluate('sessionStorage.length'), 0);
    const identified = page.waitForResponse('**/whoami');
    await login(VIEWER);
    await identified;
    await see('.statecell', 'connection refused');
    await see('.load', 'threshold: 80');
    assert.equal(await count('.action'), 0);
  },

  async 'the token survives a reload, but not signing out'() {
    await page.reload();
    await see('.statecell', 'connection refused');
    assert.equal(await page.evaluate('localStorage.length + document.cookie.length'), 0);
    await click('button', 'Sign out');
    await see('h1', 'Sign in');
    assert.equal(await page.evaluate('sessionStorage.length'), 0);
    await inspect('sign-in');
  },

  async 'Now shows the headline, traffic, keys and forecasts'() {
    await page.goto(fleet[0].url);
    await login(ADMIN);
    await until(
      'the headlines match',
      async () => (await page.locator('.state h1').textContent()) === (await fleet[0].api('status')).headline,
    );
    await see('.strip-labels', /Served[1-9].*Limited[1-9]/);
    await see('.keys:not(.quotas)', MARKUP);
    await see('.quotas li', /globex.*of 20,000/);
    assert.doesNotMatch(
      await page.locator('.quotas li', { hasText: 'globex' }).locator('.why').textContent(),
      /globex/i,
    );
    await inspect('now');
  },

  async 'the keyboard follows the page'() {
    await page.focus('.skip');
    await page.keyboard.press('Tab');
    await see('.search :focus');
    for (const label of 'Pause Now Customers Plans Invoices Limits Routes Pools Feature Alerts Usage Changes Fleet Explain'.split(
      ' ',
    )) {
      await page.keyboard.press('Tab');
      assert.match(
        await page.evaluate(
          'document.activeElement.textContent + getComputedStyle(document.activeElement).outlineStyle',
        ),
        RegExp(`${label}.*solid`),
      );
    }
    await page.press('.skip', 'Enter');
    await page.keyboard.press('Tab');
    await see('h1 a:focus');
    await page.press('.strip-plot', 'Home');
    await see('.strip-plot[aria-valuenow="0"]');
  },

  async 'a higher limit would have refused nothing'() {
    await go('limits/plan');
    await see('.detail .keys li', /globex.*requested/);
    await page.press('[type=range]', 'ArrowRight');
    await see('.whatif code', 'limit: 13, burst: 12');
    await see('.whatif .lead', 'would have refused');
    await inspect('limits');
    for (const field of await page.locator('.dial .number').all()) await field.fill('5000');
    await see('.whatif .lead', /would have refused 0% instead of [1-9]/);
  },

  async 'a limited key leads to its explanation'() {
    await page.locator('.detail .keys li', { hasText: MARKUP }).locator('a', { hasText: 'Explain' }).click();
    await see('.way dd', MARKUP);
    await page.fill('textarea', 'no colon');
    await click('button', 'Explain');
    await see('[role=alert]', 'header line 1');
    await page.selectOption('select', 'POST');
    await page.fill('textarea', 'x-tenant: hooli');
    await click('button', 'Explain');
    await see('.verdict', 'would be allowed');
    await fetch(`http://${fleet[0].address}/orders/1`, { method: 'POST', headers: { 'x-tenant': 'hooli' } });
    await click('button', 'Explain');
    await see('.verdict', 'refused with 429');
    await inspect('explain');
  },

  async 'a drain asks first, and reaches the other gateways'() {
    const reaches = state =>
      until(
        state,
        async () => (await fleet[1].api('pools')).find(p => p.name === 'search').endpoints[0].state === state,
      );
    await go('pools/search');
    await see('.pool .action');
    await inspect('pools');
    await page.locator('.pool', { hasText: 'search' }).locator('.action').press('Enter');
    await see('dialog', 'last healthy endpoint');
    await click('button', 'Cancel');
    await see('button.quiet:focus', 'Drain');
    await page.keyboard.press('Enter');
    await seeDiff(/drainedunsettrue/);
    await reaches('healthy');
    await page.keyboard.press('Enter');
    await reaches('draining');
    await see('button:focus', 'Return to service');
    await page.keyboard.press('Enter');
    await seeDiff(/drainedtrueunset/);
    await page.keyboard.press('Enter');
    await reaches('healthy');
  },

  async 'a policy of the file gives the lines to paste'() {
    await go('limits/plan');
    await page.locator('.detail .keys li', { hasText: 'globex' }).getByText('Exempt').click();
    await see('dialog pre', `when: 'tenant == "globex"'`);
    await page.keyboard.press('Escape');
  },

  async 'Fleet shows members and the store, and Changes a reset'() {
    await click('button', 'Reset');
    await see('dialog .final', 'cannot be undone');
    const [reset] = await Promise.all([page.waitForResponse('**/keys/*'), page.keyboard.press('Enter')]);
    assert.ok((await reset.json()).buckets > 0);
    await go('changes');
    await see('.changes', /reset key.*drain.*by ops/);
    await go('fleet');
    await see('h1', '3 of 3 gateways are in sync');
    await see('.store', /raft store is ok at revision [1-9]/);
    await inspect('fleet');
  },

  async 'a gateway goes, and returns without a peer'() {
    await fleet[0].kill();
    await see('.gone', 'Showing data from');
    await see('main.old .members');
    await inspect('gone');
    await fleet[2].kill();
    await fleet[0].start();
    await see('main:not(.old) .store tr', /gw-3unreachable/);
  },
});
