// Leads from a limited key to the explanation of a request like its own.

import { call, useData } from './api.js';
import { t } from './el.js';
import { partsOf, STAND_IN } from './keyactions.js';
import { useEffect, useState } from './lib/hooks.js';

/** @typedef {{name: string, from: string, secret: boolean}} Dimension */
/** @typedef {{method: string, url: string, headers: Record<string, string[]>, remote?: string, customer?: string}} Sample */

/** Matches a condition's comparisons with a fixed string: the subject, a header's name, and the string. */
const COMPARISON =
  /(request\.headers\[\??["']([^"']+)["']\](?:\.orValue\(["']{2}\))?|[\w.]+?)(?:\s*==\s*|\s+in\s+\[\s*|\.startsWith\()["']([^"']*)["']/g;

/**
 * Returns a request with a key's values that tries to meet the policy's condition. It returns nothing unless the key
 * consists of addresses, customers and public headers.
 * @type {(policy: Policy, key: string, route: Route, dimensions: Dimension[]) => Sample | undefined}
 */
const sampleOf = (policy, key, route, dimensions) => {
  /** @type {Sample} */
  const sample = { method: route.methods?.[0] ?? 'GET', url: '', headers: {} };
  let host = route.hosts?.[0].replaceAll('*', 'x');
  let path = (route.path ?? '/').replace(/:\w+/g, '1').replaceAll('*', 'x');
  /** Returns whether a request can carry the dimension. @type {(id: string, value: string) => boolean} */
  const set = (id, value) => {
    const dimension = dimensions.find(d => d.name === id);
    if (id === 'ip') sample.remote = value.split('/')[0];
    else if (id === 'customer') sample.customer = value;
    else if (dimension?.from.startsWith('header:') && !dimension.secret)
      sample.headers[dimension.from.replace('header:', '')] = [value];
    else return false;
    return true;
  };
  for (const [, subject, header, value] of policy.when?.matchAll(COMPARISON) ?? []) {
    const id = subject.replace('request.', '');
    if (header) sample.headers[header] = [value];
    else if (id === 'method') sample.method = value;
    else if (id === 'host') host = value;
    else if (id === 'path') path = value;
    else set(id, value);
  }
  sample.url = (host ? `http://${host}` : '') + path;
  const parts = partsOf(policy.dimensions, key);

  // A request that lacks a value is counted by its address.
  const meets = (/** @type {string[]} */ [id, value]) =>
    STAND_IN.test(value) ? set('ip', value.slice('ip='.length)) : set(id, value);
  return parts.length && parts.every(meets) ? sample : undefined;
};

/** Has no link if the policy wouldn't apply to the request. @param {{policy: Policy, value: string}} props */
export function ExplainLink({ policy, value }) {
  const dimensions = useData('config').value?.dimensions ?? [];
  const route = useData('routes').value?.find(r => r.policies?.includes(policy.name) && !r.path?.startsWith('~'));
  const sample = route && sampleOf(policy, value, route, dimensions);
  const id = JSON.stringify([policy.when, sample]);
  const [confirmed, confirm] = useState('');
  useEffect(() => {
    if (!sample || !policy.when) return;
    /** @param {Explanation} e */
    const check = e => e.policies?.some(p => p.policy === policy.name && p.applies) && confirm(id);
    call('POST', 'explain', sample).then(check, () => {});
  }, [id]);
  if (!sample || (policy.when && confirmed !== id)) return null;
  const { headers, ...fields } = sample;
  const lines = Object.entries(headers).map(([field, [text]]) => ['h', `${field}: ${text}`]);
  return t('a.link', { href: `#/explain?${new URLSearchParams([...Object.entries(fields), ...lines])}` }, 'Explain');
}
