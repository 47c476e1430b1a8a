// The busiest keys of a policy.

import { useData } from './api.js';
import { act } from './dialog.js';
import { href, keyName, nothing, prose, t } from './el.js';
import { allowance, num } from './format.js';
import { fill, isRate, keyGauge, refused } from './gauge.js';
import { customerOf, KeyActions, partsOf, reset } from './keyactions.js';
import { useState } from './lib/hooks.js';
import { h } from './lib/preact.js';
import { loaded, useOrder } from './parts.js';

/** @param {{policy: Policy}} props */
export function Keys({ policy }) {
  const [length, setLength] = useState(4);
  const resettable = policy.algorithm !== 'concurrency'; // seats are freed only by their requests
  const reading = useData('keys', `fleet=true&policy=${encodeURIComponent(policy.name)}&limit=50`);
  const named = (reading.value ?? []).map(k => ({ ...k, name: `${k.key} ${k.limit}` }));
  const keys = useOrder(named, '.detail .keys', (a, b) => refused(b) - refused(a) || fill(b).used - fill(a).used);
  const rows = keys.slice(0, length).map(k => {
    const customer = customerOf(policy.dimensions, k.key);
    const key = t(customer ? 'a.grow' : 'span.grow', { href: customer && href('customers', customer) }, keyName(k.key));
    const actions = (refused(k) > 0 || k.remaining === 0) && [
      h(ExplainLink, { policy, value: k.key }),
      resettable && k.key && act(reset(k.key, spending(k), policy)),
      h(KeyActions, { policy, value: k.key }),
    ];
    return t(
      'li',
      { key: k.name },
      t(
        'div.line',
        key,
        t('span.by', spending(k), Number(k.gateways) > 1 && (isRate(k) ? ' per gateway' : ' on one gateway')),
      ),
      keyGauge(k),
      advice(k, actions),
    );
  });
  const more =
    keys.length > length && t('button', { onClick: () => setLength(Infinity) }, `Show ${keys.length - length} more`);
  return loaded(reading, () => (rows.length ? [t('ul.keys', rows), more] : nothing('No recent requests.')));
}

/**
 * Says whether a key should be limited, beside what can be done about it.
 * @type {(key: Key, actions: import('./el.js').Child) => import('./el.js').Child}
 */
export const advice = (key, actions) =>
  t(
    'div.line.advice',
    t(
      'p.why',
      key.mode === 'shadow' && 'Shadow mode: not enforced. ',
      prose(key.advice),
      Number(key.gateways) > 1 && ` Seen on ${key.gateways} gateways.`,
    ),
    !key.untrusted_proxy && actions, // A block or an exemption would apply to all clients behind it.
  );

/** @param {Key} key */
function spending(key) {
  const { used, over } = fill(key);
  return over
    ? `${allowance(key, (used + over) * key.limit)} requested, ${allowance(key, used * key.limit)} allowed`
    : `${num(used * key.limit)} of ${allowance(key)}`;
}

/**
 * Links to a request like the key's own, if the key consists of addresses and public headers.
 * @param {{policy: Policy, value: string}} props
 */
function ExplainLink({ policy, value }) {
  const dimensions = useData('config').value?.dimensions;
  const route = useData('routes').value?.find(r => r.policies?.includes(policy.name) && !r.path?.startsWith('~'));
  const parts = partsOf(policy.dimensions, value);
  if (!route || !parts.length) return null;
  const url = (route.hosts ? `http://${route.hosts[0]}` : '') + (route.path ?? '/').replace(/:\w+/g, '1');
  const query = new URLSearchParams({ method: route.methods?.[0] ?? 'GET', url: url.replaceAll('*', 'x') });
  for (const [id, part] of parts) {
    const dimension = dimensions?.find(d => d.name === id);
    if (id === 'ip') query.set('remote', part.split('/')[0]);
    else if (id === 'customer') query.set('customer', part);
    else if (dimension?.from.startsWith('header:') && !dimension.secret)
      query.append('h', `${dimension.from.replace('header:', '')}: ${part}`);
    else return null;
  }
  return t('a.link', { href: `#/explain?${query}` }, 'Explain');
}
