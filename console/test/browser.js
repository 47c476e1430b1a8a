// The console in Chromium, against real gateways. The tests share one page and run in order.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import axe from 'axe-core';
import { ADMIN, MARKUP, SIZES, startBrowser, startFleet, startGateway, startLarge, stop, until, VIEWER } from './rig.js';

let page;
let fleet;

const see = (selector, hasText) => page.locator(selector, { hasText }).first().waitFor();
const click = (selector, hasText) => page.locator(selector, { hasText }).first().click();
const count = selector => page.locator(selector).count();
const go = place =>
  page.evaluate(hash => {
    location.hash = hash;
  }, `#/${place}`);

async function login(token) {
  await page.fill('[type=password]', token);
  await page.keyboard.press('Enter');
}

// Checks accessibility, contrast in both themes, and the fit at each size. SHOTS names a directory for screenshots.
async function inspect(name) {
  if (!(await page.evaluate('!!window.axe'))) await page.evaluate(axe.source);
  for (const [colorScheme, runOnly] of [
    ['dark', ['color-contrast']],
    ['light', ['wcag2a', 'wcag2aa']],
  ]) {
    await page.emulateMedia({ colorScheme });
    const violations = await page.evaluate(options => window.axe.run(options).then(r => r.violations), {
      runOnly,
      preload: false,
      resultTypes: ['violations'],
    });
    assert.deepEqual(
      violations.map(v => `${name}, ${colorScheme}: ${v.id}: ${v.nodes[0].html}`),
      [],
    );
  }
  for (const size of SIZES) {
    await page.setViewportSize(size);
    await until(`${name} fits ${size.width} px`, () => page.evaluate('document.documentElement.scrollWidth <= innerWidth'));
    for (const colorScheme of process.env.SHOTS ? ['dark', 'light'] : []) {
      await page.emulateMedia({ colorScheme });
      await page.screenshot({ path: `${process.env.SHOTS}/${name}-${size.width}-${colorScheme}.png` });
    }
  }
  assert.equal(await count('img, b'), 0, 'markup in a name became an element');
}

const cases = {
  async 'loading, then a gateway that never answers'() {
    const gateway = await startGateway('empty', { routes: [{ name: 'all', respond: { body: 'ok' } }] });
    const held = new Promise(resolve => page.route('**/status', resolve, { times: 1 }));
    await page.goto(`${gateway.url}/console/`);
    await see('[role=status]', 'Asking the gateway');
    const first = await held;
    await page.route('**/status', route => route.abort());
    await first.abort();
    await see('h1', 'does not answer');
    await page.unroute('**/status');
    await see('h1', 'All is well');
  },

  async 'empty views'() {
    await see('.state', 'No recent requests');
    await see('.nothing', 'No quota');
    for (const [view, title] of Object.entries({ limits: 'No limits yet', 'pools/%': 'No pools', fleet: 'One gateway' })) {
      await go(view);
      await see('h1', title);
    }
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
    await see('.way', 'waits for');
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
    await see('.way .line', /unlimited\s*passes/);
    await go('explain?url=/shut');
    await see('.way .gauge[aria-label^="100"]');
    await fetch(`http://${gateway.address}/shut`);
    await go('limits/daily');
    await see('.detail', 'unlimited if');
    await see('.detail .keys .gauge[aria-label^="100"]');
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
    await page.keyboard.press('Enter');
    await see('.statecell', 'draining');
    assert.equal(await count('.statecell.well'), 19);
    await page.unrouteAll({ behavior: 'wait' });
    await gateway.kill();
  },

  async '500 policies and 200 endpoints'() {
    const gateway = await startLarge();
    await page.goto(`${gateway.url}/#/limits`);
    await click('button', 'Show all 500');
    assert.equal(await count('.policies tbody tr'), 500);
    await page.fill('[type=search]', 'POLICY-499');
    assert.equal(await count('.policies tbody tr'), 1);
    await go('pools');
    await see('button', '20 healthy endpoints');
    await page.fill('[type=search]', '127.0.0.1');
    assert.equal(await count('.endpoints tbody tr'), 200);
    await gateway.kill();
  },

  async 'a token is needed, and a viewer gets no buttons'() {
    await page.goto(`${fleet[0].url}/#/pools`);
    await login('wrong €');
    await see('[role=alert]', 'does not know that token');
    const identified = page.waitForResponse('**/whoami');
    await login(VIEWER);
    await identified;
    await see('.statecell', 'connection refused');
    await see('.load', 'threshold is 80');
    assert.equal(await count('.ask'), 0);
    assert.equal(await page.evaluate('localStorage.length + sessionStorage.length + document.cookie.length'), 0);
  },

  async 'Now shows the headline, traffic, keys and forecasts'() {
    await page.goto(fleet[0].url);
    await login(ADMIN);
    await until('the headlines match', async () => (await page.locator('.state h1').textContent()) === (await fleet[0].api('status')).headline);
    await see('.strip-labels', /Served[1-9].*Over a limit[1-9]/);
    await see('.keys:not(.quotas)', MARKUP);
    await see('.quotas li', /globex.*of 20,000/);
    await inspect('now');
  },

  async 'the keyboard follows the page'() {
    await page.focus('.skip');
    for (const label of ['Now', 'Limits', 'Pools', 'Explain', 'Fleet', 'Pause']) {
      await page.keyboard.press('Tab');
      assert.match(
        await page.evaluate('document.activeElement.textContent + getComputedStyle(document.activeElement).outlineStyle'),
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
    await see('.detail .keys li', /globex.*asked/);
    await page.press('[type=range]', 'ArrowRight');
    await see('.whatif code', 'limit: 13, burst: 12');
    await see('.whatif .lead', 'would have refused');
    await inspect('limits');
    for (const field of await page.locator('.dial .number').all()) await field.fill('5000');
    await see('.whatif .lead', /would have refused 0\s% instead of [1-9]/);
  },

  async 'a limited key leads to its explanation'() {
    await page.locator('.detail .keys li', { hasText: MARKUP }).locator('a').click();
    await see('.way dd', MARKUP);
    await page.fill('textarea', 'no colon');
    await click('button', 'Explain');
    await see('[role=alert]', 'header line 1');
    await page.selectOption('select', 'POST');
    await page.fill('textarea', 'x-tenant: hooli');
    await click('button', 'Explain');
    await see('.verdict', 'It passes');
    await fetch(`http://${fleet[0].address}/orders/1`, { method: 'POST', headers: { 'x-tenant': 'hooli' } });
    await click('button', 'Explain');
    await see('.verdict', 'refused with 429');
    await inspect('explain');
  },

  async 'a drain asks first, and reaches the other gateways'() {
    const reaches = state => until(state, async () => (await fleet[1].api('pools')).find(p => p.name === 'search').endpoints[0].state === state);
    await until('the store has a leader', async () => (await fleet[0].api('control')).health === 'ok');
    await go('pools/search');
    await page.locator('.pool', { hasText: 'search' }).locator('.ask button').press('Enter');
    await see('.ask', 'last healthy endpoint');
    await inspect('pools');
    await click('button', 'Cancel');
    await see('button.quiet:focus', 'Drain');
    await page.keyboard.press('Enter');
    await see('.ask', 'last healthy endpoint');
    await reaches('healthy');
    await page.keyboard.press('Enter');
    await reaches('draining');
    await see('button:focus', 'Put back');
    await page.keyboard.press('Enter');
    await page.keyboard.press('Enter');
    await reaches('healthy');
  },

  async 'Fleet shows members, the store and changes'() {
    await go('limits/plan');
    await click('button', 'Reset');
    const [reset] = await Promise.all([page.waitForResponse('**/keys/*'), page.keyboard.press('Enter')]);
    assert.ok((await reset.json()).buckets > 0);
    await go('fleet');
    await see('h1', '3 of 3 gateways agree');
    await see('.store', /raft store is ok at revision [1-9]/);
    await see('.changes', /reset key.*drain.*by ops/);
    await inspect('fleet');
  },

  async 'a gateway goes, and returns without a peer'() {
    await fleet[0].kill();
    await see('.gone', 'What you see is from');
    await see('main.old .members');
    await inspect('gone');
    await fleet[2].kill();
    await fleet[0].start();
    await see('main:not(.old) .store tr', /gw-3unreachable/);
  },
};

test('console', async t => {
  t.after(stop);
  const faults = [];
  fleet = await startFleet();
  page = await (await startBrowser(faults))();
  for (const [name, run] of Object.entries(cases)) {
    let passed = false;
    await t.test(name, async () => {
      await run();
      passed = true;
    });
    assert.deepEqual(faults, []);
    if (!passed) assert.fail(`The page shows:\n${await page.innerText('body')}`);
  }
});
