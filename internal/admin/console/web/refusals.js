// Who was refused, when, and by which limit?

import { useData } from './api.js';
import { href, keyName, name, nothing, t } from './el.js';
import { allowance, num, when } from './format.js';
import { loaded } from './parts.js';

const ROWS = 10;

/** @type {Record<string, string>} */
const SOURCES = {
  policy: 'the policy’s limit',
  override: 'an override',
  plan: 'the plan’s limit',
  customer: 'a custom limit',
  penalty: 'a penalty for exceeding the limit',
  adaptive: 'an adaptive cut',
  request: 'the limit in the request',
};

/** @param {{policy: string}} props */
export function PolicyRefusals({ policy }) {
  const query = new URLSearchParams({ policy, since: '24h', limit: String(ROWS) });
  return loaded(useData('refusals', String(query)), list => [
    refusalList(list, 'No refusals in the last 24 hours.'),
    list.others.map(o => t('p.why', `Other keys: ${num(o.count)}${o.mode === 'shadow' ? ' in shadow mode' : ''}.`)),
  ]);
}

/** @type {(list: Refusals, ifEmpty: string) => import('./el.js').Child} */
export const refusalList = ({ refusals, total, missing, notes }, ifEmpty) => [
  total ? t('ul.keys.refusals', refusals.map(row)) : nothing(ifEmpty),
  total > refusals.length && t('p.why', `and ${num(total - refusals.length)} more: run `, t('code', 'weir refusals')),
  missing.length > 0 && t('p.why', `The refusals of these gateways are missing: ${missing.join(', ')}.`),
  notes?.map(note => t('p.why', `${note}.`)),
];

/** @param {Refusal} r */
const row = r =>
  t(
    'li',
    t(
      'div.line',
      t(
        'span.grow',
        keyName(r.key === '*' ? '' : r.key),
        r.customer && r.customer !== r.key && [' ', name(r.customer)],
      ),
      r.mode === 'shadow' && t('span.tag', 'shadow'),
      t('span.by', when(r.first, false), r.last !== r.first && [' to ', when(r.last, false)]),
    ),
    t('p.why', t('a', { href: href('limits', r.policy) }, name(r.policy)), ` ${effect(r)} `, cause(r)),
  );

/** @param {Refusal} r */
function effect(r) {
  const counted = (/** @type {string} */ noun) => `${num(r.count)} ${noun}${r.count === 1 ? '' : 's'}`;
  const isShadow = r.mode === 'shadow';
  if (r.reason === 'stream_closed') return `closed ${counted('stream')}`;
  if (r.reason === 'stream_paused') return `${isShadow ? 'would have paused' : 'paused'} streams ${counted('time')}`;
  return `${isShadow ? 'would have refused' : 'refused'} ${counted('request')}`;
}

/** @param {Refusal} r */
function cause(r) {
  if (r.reason === 'bad_request') return 'with 400, as unreadable.';
  if (r.reason === 'store_unavailable') return 'while Redis was down.';
  return `under ${SOURCES[r.source]} of ${allowance(r)}.`;
}
