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
  startSockets,
  times,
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
    await see('.flat', /0\/s all this time: Limited.*Abandoned/);
    assert.match(await page.innerText('header nav'), /^Now\sLimits\sRoutes\sPools\sOverload\s.*More$/s);
    assert.equal(await count('nav [href="#/invoices"]'), 0);
    await click('nav button', 'More');
    await see('nav a:focus', 'Customers');
    for (const [view, title] of Object.entries({
      limits: 'No limits yet',
      'pools/%': 'No pools',
      overload: 'no setting depends on it',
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
    await see('.refusals', /a\/b <i>\?.*refused 1 request under a penalty/s);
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
    await page.route('**/v1/pools?all=true', async route => {
      const [pool] = await gateway.api('pools');
      await route.fulfill({ json: [{ ...pool, endpoints: pool.endpoints.map(e => ({ ...e, name: 'api.test:80' })) }] });
    });
    await page.goto(`${gateway.url}/#/pools`);
    await click('button', 'Drain');
    await confirm(/drained/);
    await see('.statecell', 'draining');
    assert.equal(await count('.statecell.well'), 19);
    await page.unrouteAll({ behavior: 'wait' });
    await gateway.kill();
  },

  async 'a drain shows and closes the streams of the other gateways'() {
    const { gateways, open } = await startSockets();
    const row = pool => page.locator('.pool', { hasText: pool }).locator('.server');
    const hasStreams = (pool, n) =>
      row(pool)
        .locator('[data-label=Streams]', { hasText: String(n) })
        .waitFor();
    await page.goto(`${gateways[0].url}/#/pools`);
    await login(ADMIN);
    await see('.why', 'the totals of 3 gateways');
    await hasStreams('chat', 2);

    await row('chat').getByText('Drain').click();
    await confirm(/drained/);
    await row('chat').getByText('Close streams').waitFor();
    await inspect('pools-draining');
    assert.deepEqual(open, { chat: 2, feed: 2 });
    await click('button', 'Close streams');
    await confirm(/streams20/);
    await hasStreams('chat', 0);
    assert.deepEqual(open, { chat: 0, feed: 2 });

    await row('feed').getByText('Drain').click();
    await page.selectOption('dialog select', 'close');
    await see('dialog', 'Closed streams stay closed');
    await confirm(/drained/);
    await hasStreams('feed', 0);
    assert.deepEqual(open, { chat: 0, feed: 0 });

    await gateways[2].kill();
    await see('.why', 'They are incomplete: gw-3');
    await Promise.all(gateways.map(gateway => gateway.kill()));
  },

  async 'a gateway without traffic shows the permits and the tenants of the fleet'() {
    const { gateways, stopLoad } = await startOverloaded();
    await page.goto(`${gateways[2].url}/#/now`);
    await login(VIEWER);
    await see('.state', 'is full');
    await inspect('now-overloaded');
    await click('.state a', 'is full');
    await see('.queues .notes', 'is full');
    await see('.queues tr', /db2 of 2[1-9]/);
    await see('.sharing', /3 gateways, coordinated by gw-\d/);
    await see('.tenants', MARKUP);
    await see('.tenants tr', /acme[45]\d%/);
    assert.equal(await count('.action'), 0);
    await inspect('overloaded');
    await go(`explain?url=/&h=${encodeURIComponent('x-tenant: acme')}`);
    await see('.way', /acme\) accounts for \d+% of the recent work in the fleet/);
    stopLoad();
    await Promise.all(gateways.map(gateway => gateway.kill()));
  },

  async 'a policy is added, limits a client, and is undone'() {
    const gateway = await startGateway('unlimited', {
      dimensions: [{ name: 'user', from: 'header:x-user' }],
      routes: [{ name: 'all', respond: { body: 'ok' } }],
    });
    const ann = { 'x-user': 'ann' };
    await page.goto(`${gateway.url}/#/limits`);
    await click('button', 'Add policy');
    for (const [field, value] of Object.entries({ name: 'noisy', dimensions: 'ip, usr', limit: '1', window: '1h' }))
      await page.fill(`dialog [name=${field}]`, value);
    await see('dialog .failed', 'usr');
    await page.fill('dialog [name=dimensions]', 'ip, user');
    await seeDiff(/dimensions\[1\]unsetuser/);
    assert.deepEqual(await gateway.api('policies'), []);
    await inspect('add-policy');
    await confirm();
    await see('.policies tr', /noisy.*1\/h per ip and userlocal/);
    assert.deepEqual([await gateway.status('/', ann), await gateway.status('/', ann)], [200, 429]);
    await click('.notice button', 'Undo');
    await confirm();
    assert.equal(await gateway.status('/', ann), 200);

    await go('overload'); // This gateway has no backpressure section.
    await see('.facts', /Load threshold0.8Concurrency limitfixedFair queue bynoneLongest waitauto/);
    await click('button', 'Change settings');
    await page.selectOption('[name="queue.by"]', 'user');
    await confirm(/queue.*user/);
    await see('.facts', /Fair queue byuserLongest waitauto/);
    await gateway.kill();
  },

  async 'a click opens its dialog although the page changes before the release'() {
    const gateway = await startGateway('moving', { routes: [{ name: 'all', respond: { body: 'ok' } }] });
    await page.goto(`${gateway.url}/#/limits`);
    await see('h1', 'No limits yet');
    await gateway.api('policies', 'POST', { name: 'late', limit: 1 });
    await page.getByRole('button', { name: 'Add policy' }).hover();
    await page.evaluate(now => {
      Date.now = () => now; // The press stays short on a slow machine too.
    }, Date.now());
    await page.mouse.down();
    await Promise.all([
      page.waitForResponse('**/v1/policies'),
      page.evaluate('import("/console/api.js").then(api => api.refresh())'),
    ]);
    await page.evaluate('new Promise(done => requestAnimationFrame(() => requestAnimationFrame(done)))');
    await page.mouse.up();
    await see('dialog h2', 'policy');
    await page.keyboard.press('Escape');
    await gateway.kill();
  },

  async 'Overload has every part, and changes only the settings that were edited'() {
    const gateway = await startGateway('pressure', {
      dimensions: [{ name: 'tenant', from: 'header:x-tenant' }],
      pools: [{ name: 'api', endpoints: [await upstream()] }],
      routes: [{ name: 'all', pool: 'api' }],
      policies: [{ name: 'search', algorithm: 'adaptive', limit: 100 }],
      backpressure: { queue: { by: 'tenant', weights: [{ value: 'gold', weight: 4 }] } },
      shaping: [
        {
          name: 'files',
          by: 'tenant',
          download: '1MiB',
          overrides: [{ name: 'gold', when: 'tenant == "gold"', download: '4MiB' }],
        },
      ],
    });
    const stopLoad = load([gateway], ['gold', 'free'], () => '/');
    await page.goto(`${gateway.url}/#/overload`);
    await see('.signals', 'CPU');
    await see('.adaptive tr', /search100\/s100\/s/);
    await see('.bandwidth tr', /files download.*gold.*4.MiB\/s/);
    await inspect('overload');
    await click('button', 'Change settings');
    await see('dialog', 'No changes to apply');
    await page.fill('[name="queue.max_wait"]', '500ms');
    await page.selectOption('[name=load_shedding]', 'on');
    await seeDiff(/max_wait/);
    await inspect('overload-settings');
    await confirm();
    const section = await gateway.api('backpressure');
    assert.deepEqual(section.by_api, ['load_shedding', 'queue']);
    assert.deepEqual(
      [section.queue.weights.length, section.queues[0].wait_ms, section.queues[0].max_length],
      [1, 500, 10000],
    );
    await see('.facts', /Load sheddingon.*Longest wait500ms/);
    await click('.notice button', 'Undo');
    await confirm();
    await see('.facts', /Load sheddingoff.*Longest waitauto/);
    stopLoad();
    await gateway.kill();
  },

  async 'Routes lists the listeners, and a thousand certificates'() {
    const gateway = await startGateway('secure', { routes: [{ name: 'all', respond: { body: 'ok' } }] });
    const certificates = times(1000, i => ({
      names: [`shop-${i}.example.com`, `www.shop-${i}.example.com`],
      expires: new Date(Date.now() + (i - 0.5) * 86400e3).toISOString(),
    }));
    await page.route('**/v1/listeners', async route =>
      route.fulfill({ json: { ...(await gateway.api('listeners')), certificates } }),
    );
    await page.goto(`${gateway.url}/#/routes`);
    await see('.listeners tr', /web127\.0\.0\.1:\d+HTTP\/1\.1, HTTP\/2/);
    await see('.certificates tr', /shop-0\.example\.com.*expired/);
    await see('button', 'Show all 1,000');
    await inspect('certificates');
    await page.fill('main [type=search]', 'shop-999.');
    await see('.certificates tr', /shop-999.*in 99\d.days/);
    await page.unrouteAll({ behavior: 'wait' });
    await gateway.kill();
  },

  async '500 policies and 1,000 endpoints'() {
    const gateway = await startLarge(50);
    await page.goto(`${gateway.url}/#/limits`);
    await click('button', 'Show all 500');
    assert.equal(await count('.policies tbody tr'), 500);
    await page.fill('main [type=search]', 'POLICY-499');
    assert.equal(await count('.policies tbody tr'), 1);
    const last = (await gateway.api('pools')).at(-1);
    const { address } = last.endpoints.at(-1);
    await gateway.api(`pools/${last.name}/endpoints/${address}/drain`, 'POST');
    await go('pools');
    await see('.pool:first-of-type .server:nth-child(2)', 'draining');
    assert.equal(await count('.server'), 1000);
    await page.fill('main [type=search]', address);
    assert.equal(await count('.server'), 50);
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
    assert.equal(await count('.action'), 0);
    await go('overload');
    await see('.load', 'threshold: 80');
    await go('pools');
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
    await see('.strip-labels', /Served[1-9].*Limited \(429\)[1-9]/);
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
    for (const label of 'Pause Now Limits Routes Pools Overload Alerts Changes Fleet Explain Usage Feature More'.split(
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

  async 'a higher limit would have limited nothing'() {
    await go('limits/plan');
    await see('.detail .keys li', /globex.*requested/);
    await page.press('[type=range]', 'ArrowRight');
    await see('.whatif code', 'limit: 13, burst: 12');
    await see('.whatif .lead', 'would have limited');
    await inspect('limits');
    for (const field of await page.locator('.dial .number').all()) await field.fill('5000');
    await see('.whatif .lead', /would have limited 0% instead of [1-9]/);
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
    await see('.verdict', 'limited with 429');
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
