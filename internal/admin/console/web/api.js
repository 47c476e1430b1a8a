// Polls the calls that the visible components use. Each call has its own schedule, so a slow one never holds up the
// others.
import { useLayoutEffect } from './lib/hooks.js';
import { savedToken, saveToken } from './token.js';

/**
 * Seconds between calls; the default is 5. Each question about usage makes all gateways deliver theirs.
 * @type {Record<string, number>}
 */
const EVERY = {
  status: 2,
  pools: 3,
  backpressure: 3,
  alerts: 10,
  forecast: 15,
  policies: 15,
  blocks: 15,
  customers: 15,
  anomalies: 15,
  plans: 15,
  refusals: 30,
  invoice: 60,
  usage: 60,
  'usage/gaps': 60,
  whoami: 60,
  routes: 60,
  listeners: 15,
  'usage/top': 300,
  'invoice/top': 300,
  config: 300,
};

/** Seconds that a call may take, by the first part of its path; the default is 30. @type {Record<string, number>} */
const TIMEOUTS = { status: 8, invoice: 600 };

/** Responses that are kept after their page was left. */
const KEPT = 50;

/** @template T @typedef {{value?: T, error?: string, path?: string, at?: number, every?: number}} Reading */
/** @typedef {Error & {status?: number, type?: string, change?: Change}} Failure */
/**
 * @typedef {Reading<any> & {path: string, every: number, due: number, readers: number, pending?: Promise<unknown>}}
 *   Source
 */

/** @type {Map<string, Source>} */
const sources = new Map();

/**
 * `at` is when the status last arrived, and `failures` counts the attempts since. `forbidden` says why a valid token
 * can't use the console.
 */
export const session = {
  at: 0,
  failures: 0,
  token: savedToken(),
  denied: false,
  forbidden: '',
  paused: false,
  onChange() {},
};

/**
 * Returns a response with a good status, or throws a Failure.
 * @type {(method: string, path: string, body?: object) => Promise<Response>}
 */
const request = async (method, path, body) => {
  const { token } = session;
  const headers = new Headers(body && { 'content-type': 'application/json' });
  // Header values are bytes, and the gateway compares the token's UTF-8.
  if (token) headers.set('authorization', `Bearer ${String.fromCharCode(...new TextEncoder().encode(token))}`);
  const signal = AbortSignal.timeout((TIMEOUTS[path.split(/[/?]/)[0]] ?? 30) * 1000);
  const response = await fetch(new URL(`../api/v1/${path}`, import.meta.url), {
    method,
    headers,
    body: JSON.stringify(body),
    signal,
  }).catch(() => {
    throw new Error('The gateway is not responding.');
  });
  if (response.ok) return response;
  const problem = await response.json().catch(() => ({}));
  const message = problem.message ?? problem.detail ?? `The request failed with status ${response.status}.`;
  // Every role that can use the console may read the status.
  const isForbidden = response.status === 403 && path === 'status' && !!token;
  if ((response.status === 401 || isForbidden) && token === session.token) {
    session.denied = true;
    session.forbidden = isForbidden ? message : '';
    saveToken('');
  }
  throw Object.assign(new Error(message), {
    status: response.status,
    type: problem.type,
    change: problem.change,
  });
};

/** @type {(method: string, path: string, body?: object) => Promise<any>} */
export const call = async (method, path, body) => (await request(method, path, body)).json();

/** @param {string} path */
export const fetchPage = async path => (await request('GET', path)).blob();

/**
 * Makes a write.
 * @type {(method: string, path: string, body?: object) => Promise<{value: any, revision: string | null, warning:
 *   string | null}>}
 */
export const send = async (method, path, body) => {
  const response = await request(method, path, body);
  const value = response.status === 204 ? null : await response.json();
  return { value, revision: response.headers.get('weir-revision'), warning: response.headers.get('weir-warning') };
};

/**
 * Drops the stalest responses that no component uses. It must not run during a render, when the old page has released
 * its sources and the new page has not yet subscribed to them.
 */
function evict() {
  const unused = [...sources.values()].filter(source => !source.readers);
  unused.sort((a, b) => b.due - a.due);
  for (const source of unused.slice(KEPT)) sources.delete(source.path);
}

/** @param {Source} source */
async function load(source) {
  const pending = call('GET', source.path);
  source.pending = pending;
  const reading = await pending.then(
    value => ({ value, error: '', at: Date.now() }),
    e => ({ error: e.message }),
  );
  if (source.pending !== pending) return; // a newer call has replaced this one
  Object.assign(source, reading, { pending: undefined });
  let wait = reading.error ? 5 : source.every;
  if (source.path === 'status') {
    session.failures = reading.error && !session.denied ? session.failures + 1 : 0;
    if (reading.error) wait = Math.min(15, 2 ** session.failures);
    else session.at = Date.now();
  }
  source.due = Date.now() + wait * 1000 - 500; // the nearest tick
  evict();
  session.onChange();
}

/** Makes the calls that are due. While the gateway is gone, it asks only for the status. */
export function poll() {
  if (document.hidden || session.denied) return;
  for (const source of sources.values()) {
    const held = (session.paused && source.due > 0) || (session.failures > 0 && source.path !== 'status');
    if (source.readers && !source.pending && !held && source.due <= Date.now()) load(source);
  }
}

/** Reads everything again, even during a pause. */
export function refresh() {
  for (const source of sources.values()) Object.assign(source, { due: 0, pending: undefined });
  poll();
}

/** Reads a page's data again when it is opened, including the data that the navigation shares with it. */
export function reopen() {
  if (session.paused) return;
  for (const source of sources.values()) source.due = 0;
  poll();
}

/** @param {string} token */
export function login(token) {
  saveToken(token);
  Object.assign(session, { token, denied: false, at: 0 });
  refresh();
  session.onChange();
}

/** Reloads the page without the token, which also discards the data that it had loaded. */
export function logout() {
  saveToken('');
  location.reload();
}

/**
 * Returns a path's latest response, and keeps it fresh while the component is shown.
 * @type {(path: string | null, every?: number) => Reading<any>}
 */
const useSource = (path, every = 5) => {
  const source = path === null ? undefined : (sources.get(path) ?? { path, every, due: 0, readers: 0 });
  if (source) sources.set(source.path, source);
  useLayoutEffect(() => {
    if (!source) return;
    if (!source.readers && !session.paused) source.due = 0;
    source.readers++;
    poll();
    return () => {
      source.readers--;
    };
  }, [source]);
  return source ?? {};
};

/**
 * Reads /api/v1/NAME. A query of null asks nothing yet.
 * @type {<K extends keyof Responses>(name: K, query?: string | null) => Reading<Responses[K]>}
 */
export const useData = (name, query) =>
  useSource(query === null ? null : name + (query ? `?${query}` : ''), EVERY[name]);

/** Reads /api/v1/NAME/ID. @type {<K extends keyof Items>(name: K, id: string | null) => Reading<Items[K]>} */
export const useItem = (name, id) => useSource(id === null ? null : `${name}/${encodeURIComponent(id)}`, EVERY[name]);

/** Only hides buttons: the gateway decides in any case. */
export const useAdmin = () => useData('whoami').value?.role === 'admin';

/** Returns usage.timezone, which decides the dates of customers, API keys and invoices. */
export const useZone = () => useData('config').value?.usage.timezone;

/**
 * Returns a function that finds the currency of a quota that charges money. Without a plan, it finds one only if all
 * plans agree.
 * @type {() => (policy: string, plan?: string) => string | undefined}
 */
export const useCurrencies = () => {
  const { plans = [], currencies } = useData('plans').value ?? {};
  return (policy, plan) => {
    const all = [{ name: '', currencies }, ...plans].filter(p => plan === undefined || p.name === plan);
    const found = new Set(all.map(p => p.currencies?.[policy]).filter(id => typeof id === 'string'));
    return found.size === 1 ? [...found][0] : undefined;
  };
};
