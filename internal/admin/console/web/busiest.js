// The busiest keys of a policy.

import { useData } from './api.js';
import { act } from './dialog.js';
import { href, keyName, nothing, prose, t } from './el.js';
import { ExplainLink } from './explainlink.js';
import { allowance, count, num, worth } from './format.js';
import { capacity, fill, isByRemainder, isCounted, isRate, keyGauge, refused } from './gauge.js';
import { customerOf, KeyActions, reset } from './keyactions.js';
import { useState } from './lib/hooks.js';
import { h } from './lib/preact.js';
import { loaded, useOrder } from './parts.js';

/** @param {{policy: Policy}} props */
export function Keys({ policy }) {
  const [length, setLength] = useState(4);
  const resettable = policy.algorithm !== 'concurrency'; // seats are freed only by their requests
  const reading = useData('keys', `fleet=true&policy=${encodeURIComponent(policy.name)}&limit=50`);
  const named = (reading.value ?? []).map(k => ({ ...k, currency: policy.currency, name: `${k.key} ${k.limit}` }));
  const keys = useOrder(named, '.detail .keys', (a, b) => refused(b) - refused(a) || fill(b).used - fill(a).used);
  const rows = keys.slice(0, length).map(k => {
    const customer = customerOf(policy.dimensions, k.key);
    const key = t(customer ? 'a.grow' : 'span.grow', { href: customer && href('customers', customer) }, keyName(k.key));
    const actions = (refused(k) > 0 || k.remaining === 0 || k.used_up) && [
      h(ExplainLink, { policy, value: k.key }),
      resettable && k.key && act(reset(k.key, spending(k), policy)),
      h(KeyActions, { policy, value: k.key }),
    ];
    return t('li', { key: k.name }, t('div.line', key, t('span.by', spending(k))), keyGauge(k), advice(k, actions));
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
  const { allowed, refused: denied } = key.recent;
  if (over && isCounted(key))
    return `${num(allowed)} of ${count(allowed + denied, 'request')} allowed in the last minute`;
  const rate = (/** @type {number} */ share) => allowance(key, share * key.limit);
  const where = Number(key.gateways) > 1 ? (isRate(key) ? ' per gateway' : ' on one gateway') : '';
  if (over) return `${rate(used + over)} requested, ${rate(used)} allowed${where}`;
  if (isByRemainder(key) && capacity(key) !== key.limit)
    return `${num(used * capacity(key))} of a burst of ${num(capacity(key))}${where}`;
  return `${worth(used * key.limit, key.currency, num)} of ${allowance(key)}${where}`;
}
