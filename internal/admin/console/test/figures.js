// Figures are measured, and the views agree. The cases share one fleet.
import assert from 'node:assert/strict';
import http from 'node:http';
import { click, count, go, inspect, login, page, runCases, see } from './page.js';
import { ADMIN, freeAddress, listen, SIZES, startGateway, startMembers, times, until, upstream } from './rig.js';

const slowServer = () => http.createServer((_, response) => setTimeout(() => response.end('ok'), 200)).unref();
const doomed = slowServer();
const tenant = name => ({ 'x-tenant': name });

let fleet;
let doomedAddress;
let hungAddress;

async function start() {
  doomedAddress = await listen(doomed);
  hungAddress = await listen(http.createServer(() => {}).unref());
  const perTenant = { dimensions: ['tenant'], routes: ['fixed'] };
  const pools = [
    {
      name: 'hangs',
      endpoints: [await upstream(), await upstream(), { address: hungAddress }],
      health: { passive: { eject: '1s' } },
      timeout: { response_header: '4s' },
    },
    {
      name: 'db',
      endpoints: [{ address: await listen(slowServer()) }, { address: doomedAddress }],
      connections: { max: 4 },
    },
  ];
  fleet = await startMembers({
    dimensions: [{ name: 'tenant', from: 'header:x-tenant' }],
    alerts: { after: '1s' },
    backpressure: { load_threshold: 0.8, queue: { by: 'tenant', max_wait: '1s' } },
    pools,
    routes: [
      ...pools.map(({ name }) => ({ name, match: { path: `/${name}/*` }, pool: name })),
      { name: 'fixed', respond: { body: 'ok' } },
    ],
    policies: [
      { ...perTenant, name: 'minute', limit: 5, window: '1m', when: 'request.path.startsWith("/reports")' },
      { ...perTenant, name: 'hour', limit: 4, window: '1h', when: 'request.path == "/export"' },
      { ...perTenant, name: 'odd', limit: 1, window: '1h', when: 'request.path.matches("^/a+$")' },
    ],
  });
  await send(5, '/export', 'paused'); // The last case about keys finds it idle.
}

/** Sends requests to the first gateway, one after the other, and returns their statuses. */
async function send(requests, path, name) {
  const statuses = [];
  while (statuses.length < requests) statuses.push(await fleet[0].status(path, tenant(name)));
  return statuses;
}

/** Sends a request at a steady pace, whatever the responses are, until the case ends or for two minutes. */
function steady(t, gateways, perSecond, path, name) {
  const ended = new AbortController();
  let sent = 0;
  const timer = setInterval(() => {
    if (sent >= 120 * perSecond) return;
    const url = `http://${gateways[sent++ % gateways.length].address}${path}${sent % 7}`;
    fetch(url, { headers: tenant(name), signal: ended.signal })
      .then(response => response.arrayBuffer())
      .catch(() => {});
  }, 1000 / perSecond);
  t.after(() => {
    clearInterval(timer);
    ended.abort();
  });
}

const poolOf = async (gateway, name) => (await gateway.api('pools')).find(pool => pool.name === name);

runCases('figures', start, {
  async 'a limit shows its counts, not a rate from seconds'() {
    await page.goto(`${fleet[1].url}/#/limits/minute`);
    await login(ADMIN);
    assert.deepEqual(await send(8, '/reports/1', 'acme'), [...times(5, () => 200), 429, 429, 429]);
    await send(2, '/reports/1', 'globex');
    await see('.detail .keys li', /acme5 of 8 requests allowed in the last minute/);
    await see('.detail .keys li', /globex2 of 5\/min/);
    const keys = await fleet[2].api('keys?policy=minute');
    assert.equal(keys.find(k => k.key === 'globex').used, 0.4);
    await inspect('counts');
  },

  async 'a key’s Explain link meets the policy’s condition, or is left out'() {
    await send(6, '/reports/1', 'acme');
    await click('.detail .keys a', 'Explain');
    await see('.way li', /minute5\/min/);
    assert.equal(await page.getByLabel('URL or path').inputValue(), '/reports');
    await send(2, '/aaa', 'acme');
    await Promise.all([page.waitForResponse('**/explain'), go('limits/odd')]);
    await see('.detail .keys button', 'Reset');
    assert.equal(await count('.detail .keys a[href^="#/explain"]'), 0);
  },

  async 'a hung server has one verdict, also at a gateway without traffic'(t) {
    steady(t, [fleet[0]], 20, '/hangs/', 'acme');
    await until('its trial hangs', async () => {
      const { state, reason } = (await poolOf(fleet[0], 'hangs')).endpoints[2];
      return state === 'healthy' && reason?.includes('trial request is waiting');
    });
    await go('now');
    await see('.state h1', 'has lost 1 of 3 endpoints at gw-1');
    await see('.now tr', /hangs.*2 of 3$/);
    await click('.state h1 a');
    await see('.server', new RegExp(`${hungAddress}down.*last: a timeout`));
  },

  async 'a dead server leads the overload that it causes'(t) {
    steady(t, fleet.slice(0, 2), 22, '/db/', 'acme');
    steady(t, fleet.slice(0, 2), 6, '/db/', 'globex');
    await until('the pool serves', async () => (await poolOf(fleet[0], 'db')).recent?.requests > 20);
    doomed.on('connection', socket => socket.resetAndDestroy()).closeAllConnections(); // It keeps its port from other tests.
    await go('now');
    await see('.state', /Pool db has lost 1 of 2 endpoints.*As a result: Pool db is full/);
    await until('requests are shed', async () => (await poolOf(fleet[0], 'db')).recent.shed > 10);
    await see('.state h1', 'Pool db has lost 1 of 2 endpoints');
    await see('.state .why', doomedAddress);
    const { problems } = await fleet[0].api('status');
    assert.doesNotMatch(problems.map(p => p.why).join(), /Tenant/);
    assert.match(problems[0].why, /\(last: a (failed|broken) connection|failed connections|keep failing/);
    await inspect('dead-server');
  },

  async 'an overload has one count of waiters, a full bottleneck, and the latency of served requests'(t) {
    steady(t, fleet.slice(0, 2), 120, '/db/', 'acme');
    steady(t, fleet.slice(0, 2), 6, '/db/', 'globex');
    await go('overload/db');
    await see('.queues .notes', 'Pool db is full.');
    await see('.tenants tr', /^acme.*%.*%.*\/s$/);
    assert.doesNotMatch(await page.innerText('.queues'), /requests? (is|are) waiting/);
    await until('the load is full', async () => {
      const { load } = await fleet[1].api('backpressure');
      if (load.level < 1 || !load.worst) return false;
      assert.ok(load.signals[load.worst].load >= 1, JSON.stringify(load));
      return true;
    });
    await inspect('overload-waiters');
    await page.setViewportSize(SIZES[0]);
    const cut = await page.$$eval('.tenants thead th', all => all.filter(th => th.scrollWidth > th.clientWidth).length);
    assert.equal(cut, 0, 'the tenants’ headings overlap on a phone');
    await page.setViewportSize(SIZES.at(-1));

    const dbRoute = async () => (await fleet[2].api('routes')).find(route => route.name === 'db');
    await until('most requests are shed', async () => (await dbRoute()).recent.shed > 600);
    const { recent, path_groups: groups } = await dbRoute();
    const medians = [recent, ...groups].map(figures => figures.p50_ms);
    medians.push((await fleet[2].api('history')).p50_ms.at(-1));
    assert.ok(Math.min(...medians.filter(Boolean)) > 170 && recent.p50_ms, `medians of ${medians}`); // within 13%
  },

  async 'a key that has paused stays listed while it is limited, and can be reset'() {
    await until('the key is idle', async () => {
      const [key] = await fleet[2].api('keys?policy=hour');
      return key.recent.refused === 0 && key.rate_1m.refused === 0;
    });
    for (const gateway of fleet) assert.equal((await gateway.api('keys?policy=hour'))[0].remaining, 0);
    await go('now');
    await see('.over li', /paused.*The limit is used up/);
    await go('limits/hour');
    await see('.detail .keys li', /paused4 of 4\/h/);
    await inspect('idle-key');
    assert.deepEqual(await send(1, '/export', 'paused'), [429]);
    await click('.detail .keys button', 'Reset');
    await click('dialog .do[aria-disabled=false]');
    await page.locator('dialog form').waitFor({ state: 'detached' });
    assert.deepEqual(await send(1, '/export', 'paused'), [200]);
  },

  async 'a restarted gateway counts the member that is dead'() {
    await fleet[2].kill();
    await go('fleet');
    await see('.members tr', /gw-3dead/);
    await fleet[0].kill();
    await fleet[0].start();
    await page.goto(`${fleet[0].url}/#/fleet`);
    await login(ADMIN);
    await see('h1', '2 of 3 gateways are in sync');
    await see('.members tr', /gw-3dead/);
    await see('.problems', 'gw-3 has crashed');
    await inspect('member-dead');
  },

  async 'an alert keeps the case of a gateway’s name'() {
    await until('an alert begins with the name', async () =>
      (await fleet[0].api('alerts')).alerts.some(alert => alert.summary.startsWith('gw-3')),
    );
    await go('alerts');
    await see('.firing .summary', /^gw-3/);
  },

  async 'a Raft member counts even if no gateway remembers it'() {
    await Promise.all(fleet.map(gateway => gateway.kill()));
    await Promise.all(fleet.slice(0, 2).map(gateway => gateway.start()));
    await go('fleet');
    await see('.members tr', 'gw-3missing Raft member');
    await see('h1', '2 of 3 gateways are in sync');
    await inspect('member-missing');
    await Promise.all(fleet.map(gateway => gateway.kill()));
  },

  async 'a route has one figure for its failures while Redis is down'() {
    const gateway = await startGateway('strict', {
      redis: { addresses: [await freeAddress()] },
      routes: [{ name: 'api', respond: { body: 'ok' } }],
      policies: [{ name: 'exact', limit: 100, window: '1s', scope: 'strict', on_outage: 'closed' }],
    });
    assert.deepEqual(await Promise.all(times(3, () => gateway.status('/'))), [503, 503, 503]);
    await until('they are counted', async () => (await gateway.api('routes'))[0].recent?.failed === 3);
    await page.goto(`${gateway.url}/#/routes`);
    await see('.routes tbody tr', '3 failed');
    assert.doesNotMatch(await page.innerText('.routes tbody tr'), /%/);
    await inspect('redis-down');
  },
});
