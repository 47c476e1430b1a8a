// Real gateways, their upstreams and load, and a browser. Everything binds to loopback, and stop() ends it all.
import { execFileSync, execSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import http from 'node:http';
import { tmpdir } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { chromium } from 'playwright-core';

export const ADMIN = 'admin-token-0123456789';
export const VIEWER = 'viewer-token-0123456789';
export const MARKUP = '<img src=x><b>bold</b>';
export const SIZES = [
  { width: 390, height: 844 },
  { width: 900, height: 900 },
  { width: 1280, height: 800 },
  { width: 1440, height: 900 },
];

const PATIENCE = 60e3;
const binary = resolve(process.env.WEIR_BIN ?? '../../../bin/weir');
const cleanups = [];

export async function stop() {
  while (cleanups.length) await cleanups.pop()();
}

export async function until(what, check) {
  for (const end = Date.now() + PATIENCE; !(await check()); await sleep(100)) {
    if (Date.now() > end) throw new Error(`timed out: ${what}`);
  }
}

// These ports are below those of the Go tests and of outgoing connections.
// Test files run side by side, so each takes its own range.
const suite = ['browser.js', 'jobs.js', 'billing.js', 'edits.js', 'actions.js', 'figures.js', 'changes.js'].indexOf(
  basename(process.argv[1]),
);
let port = 10100 + (suite + 1) * 450;
export async function listen(server) {
  const address = `127.0.0.1:${++port}`;
  return once(server.listen(port, '127.0.0.1'), 'listening').then(
    () => address,
    () => listen(server),
  );
}

export async function freeAddress() {
  const server = http.createServer();
  const address = await listen(server);
  server.close();
  return address;
}

const answer = (request, response) =>
  response.setHeader('x-switches', request.headers['weir-switches'] ?? '').end('ok');
export const upstream = async () => ({ address: await listen(http.createServer(answer).unref()) });
export const times = (length, make) => Array.from({ length }, (_, i) => make(i));

/** Starts a gateway. `past` is the input of testdata/pastusage.go. */
export async function startGateway(name, config, { env, past } = {}) {
  const cwd = mkdtempSync(join(tmpdir(), 'weir-console-'));
  if (past)
    execFileSync('go', ['run', 'testdata/pastusage.go', join(cwd, 'data')], {
      cwd: new URL('.', import.meta.url),
      input: JSON.stringify(past),
    });
  const [admin, address] = [await freeAddress(), await freeAddress()];
  const own = {
    node: { name },
    admin: { ...config.admin, address: admin },
    listeners: [{ name: 'web', address }],
    telemetry: { access_log: { output: 'off' } },
  };
  writeFileSync(join(cwd, 'weir.yaml'), JSON.stringify({ ...config, ...own }));
  let exited;
  const gateway = {
    url: `http://${admin}`,
    address,
    /** Calls the admin API. A body that is text is CSV. */
    async api(path, method = 'GET', body = undefined) {
      const csv = typeof body === 'string';
      const headers = { authorization: `Bearer ${ADMIN}`, 'content-type': csv ? 'text/csv' : 'application/json' };
      const response = await fetch(`${gateway.url}/api/v1/${path}`, {
        method,
        headers,
        body: csv ? body : JSON.stringify(body),
      });
      if (!response.ok) throw new Error(`${method} ${path}: ${await response.text()}`);
      return response.status === 204 ? null : response.json();
    },
    /** Sends a client's request, and returns its status. */
    async status(path, headers) {
      const response = await fetch(`http://${address}${path}`, { headers });
      await response.arrayBuffer();
      return response.status;
    },
    async start() {
      let log = '';
      gateway.process = spawn(binary, ['run', '-c', 'weir.yaml'], {
        cwd,
        env: { ...process.env, ...env },
        timeout: 600e3,
      });
      gateway.process.stderr.on('data', text => {
        log += text;
      });
      exited = once(gateway.process, 'exit');
      await until(`${name} starts`, () => {
        if (gateway.process.exitCode !== null) throw new Error(log);
        return log.includes('msg=ready');
      });
    },
    async kill() {
      gateway.process.kill('SIGKILL');
      await exited;
    },
  };
  cleanups.push(() => rmSync(cwd, { recursive: true }), gateway.kill);
  await gateway.start();
  return gateway;
}

/**
 * Sends one request for each entry of tenants, ten times a second, for at most ten minutes. The field carries the
 * entry. Returns a function that ends the load.
 */
export function load(gateways, tenants, path, field = 'x-tenant') {
  const agent = new http.Agent({ keepAlive: true, maxSockets: 4 });
  let sent = 0;
  const timer = setInterval(() => {
    if (sent > 6000 * tenants.length) return;
    for (const tenant of tenants) {
      const url = `http://${gateways[sent++ % gateways.length].address}${path(sent)}`;
      http.get(url, { agent, headers: { [field]: tenant } }, r => r.resume()).on('error', () => {}); // tests kill gateways
    }
  }, 100);
  const end = () => clearInterval(timer);
  cleanups.push(end);
  return end;
}

const dimensions = [{ name: 'tenant', from: 'header:x-tenant' }];
const perTenant = { dimensions: ['tenant'], window: '1s' };

/** Starts three gateways that have tokens and share a control store. The first has the past. */
export async function startMembers(own, { env, past } = {}) {
  const members = ['gw-1', 'gw-2', 'gw-3'];
  const binds = await Promise.all(members.map(freeAddress));
  const tokens = [
    { name: 'ops', token: ADMIN, role: 'admin' },
    { name: 'guest', token: VIEWER },
  ];
  const config = i => ({
    ...own,
    admin: { tokens },
    control: { members },
    cluster: { enabled: true, bind: binds[i], join: binds },
  });
  const gateways = await Promise.all(
    members.map((name, i) => startGateway(name, config(i), { env, past: i === 0 && past })),
  );
  await until('the store has a leader', async () => (await gateways[0].api('control')).health === 'ok');
  return gateways;
}

/** A fleet in which one endpoint is down, and two tenants are over their limit. */
export async function startFleet() {
  const config = {
    dimensions,
    backpressure: { load_threshold: 0.8 },
    pools: [
      {
        name: 'orders',
        endpoints: [await upstream(), await upstream(), { address: await freeAddress() }],
        health: { active: { path: '/', interval: '1s', fall: 1 } },
      },
      { name: 'search', endpoints: [await upstream()] },
    ],
    routes: ['orders', 'search'].map(name => ({ name, match: { path: `/${name}/*` }, pool: name })),
    policies: [
      { ...perTenant, name: 'plan', limit: 12, burst: 12, scope: 'cluster' },
      { ...perTenant, name: 'monthly', algorithm: 'quota', limit: 20000, window: 'month', scope: 'cluster' },
      { ...perTenant, name: 'costly', limit: 1, window: '1h', when: 'request.method == "POST"' },
    ],
  };
  const gateways = await startMembers(config);
  load(gateways, [...times(4, () => 'globex'), 'acme', MARKUP, MARKUP], () => '/orders/1');
  return gateways;
}

/** A fleet whose two shared permits are too few for its tenants. Only the first two gateways get requests. */
export async function startOverloaded() {
  const slow = http.createServer((_, response) => setTimeout(() => response.end('ok'), 200)).unref();
  const gateways = await startMembers({
    dimensions,
    backpressure: { concurrency: { scope: 'cluster' }, queue: { by: 'tenant', max_wait: '2s' } },
    pools: [{ name: 'db', endpoints: [{ address: await listen(slow) }], connections: { max: 2 } }],
    routes: [{ name: 'all', pool: 'db' }],
  });
  const stopLoad = load(gateways.slice(0, 2), ['acme', MARKUP], () => '/');
  return { gateways, stopLoad };
}

/** A fleet with two pools. The last two gateways each have a tunnel to both, which `open` counts by pool. */
export async function startSockets() {
  const upgrade = { connection: 'Upgrade', upgrade: 'websocket' };
  const open = { chat: 0, feed: 0 };
  const pools = [];
  for (const name of Object.keys(open)) {
    const server = http.createServer().unref();
    server.on('upgrade', (_, socket) => {
      socket.write('HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n');
      socket.on('data', () => socket.end()).on('error', () => {});
    });
    pools.push({ name, endpoints: [{ address: await listen(server) }] });
  }
  const routes = pools.map(({ name }) => ({ name, match: { path: `/${name}` }, pool: name }));
  const gateways = await startMembers({ pools, routes });
  for (const { address } of gateways.slice(1)) {
    for (const { name } of pools) {
      const [, socket] = await once(http.get(`http://${address}/${name}`, { headers: upgrade }), 'upgrade');
      open[name]++;
      socket.once('data', () => {
        open[name]--; // The only frame is the gateway's Close.
        socket.end();
      });
      socket.on('error', () => {});
    }
  }
  return { gateways, open };
}

/** One gateway with 500 policies, all in use, and pools of 20 endpoints. */
export async function startLarge(pools = 10) {
  const endpoints = await Promise.all(times(20, upstream));
  const gateway = await startGateway('large', {
    dimensions,
    pools: times(pools, i => ({ name: `pool-${i}`, endpoints })),
    routes: times(25, i => ({ name: `r${i}`, match: { path: `/${i}` }, pool: `pool-${i % 10}` })),
    policies: times(500, i => ({
      ...perTenant,
      name: `policy-${i}`,
      limit: 10 + i,
      window: '1m',
      routes: [`r${i % 25}`],
    })),
  });
  load([gateway], ['acme', 'globex'], n => `/${n % 25}`);
  return gateway;
}

/**
 * Returns a function that opens a page in a fresh profile. Exceptions and violations of the content policy go to
 * faults.
 */
export async function startBrowser(faults = []) {
  const browser = await chromium.launch({
    executablePath: process.env.CHROMIUM ?? execSync('command -v chromium', { encoding: 'utf8' }).trim(),
    args: [
      '--disable-gpu',
      '--disable-quic',
      '--disable-background-networking',
      '--disable-component-update',
      '--disable-sync',
      '--no-proxy-server',
      '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1',
    ],
  });
  cleanups.push(() => browser.close());
  return async () => {
    const page = await browser.newPage({ viewport: SIZES.at(-1) });
    page.setDefaultTimeout(PATIENCE);
    page.on('pageerror', e => faults.push(e.stack));
    page.on(
      'console',
      m => m.type() === 'error' && !m.text().startsWith('Failed to load resource') && faults.push(m.text()),
    );
    return page;
  };
}
