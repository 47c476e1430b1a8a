// What an admin can do about a key that is limited: exempt it, block it, or clear what it has spent.

import { useData } from './api.js';
import { act } from './dialog.js';
import { href, path } from './el.js';
import { dayAfter, today } from './format.js';

/** @import { Action, Field } from './dialog.js' */

/** Dimensions that many clients share, so that blocking a value shuts them all out. */
const SHARED = ['host', 'method', 'path', 'route', 'plan'];
const WITHOUT_COLON = ['method', 'route', 'plan', 'key_id'];

/** @param {string} value */
const isHash = value => /^#[0-9a-f]{12,}$/.test(value);

/** The gateway cuts a key at 256 bytes, and replaces what is not UTF-8. @param {string} key */
const isWhole = key => new TextEncoder().encode(key).length < 256 && !key.includes('\ufffd');

/**
 * Returns a key's value of each dimension, or nothing if the key leaves that open.
 * @type {(dimensions: string[], key: string) => string[][]}
 */
export const partsOf = (dimensions, key) => {
  const values = key.split(':');
  const free = dimensions.filter(id => !WITHOUT_COLON.includes(id));
  const extra = values.length - dimensions.length;
  if (extra > 0 && free.length === 1) {
    const at = dimensions.indexOf(free[0]);
    values.splice(at, extra + 1, values.slice(at, at + extra + 1).join(':'));
  }
  return key && isWhole(key) && values.length === dimensions.length ? dimensions.map((id, i) => [id, values[i]]) : [];
};

/** @type {(dimensions: string[] | undefined, key: string | undefined) => string | undefined} */
export const customerOf = (dimensions, key = '') =>
  partsOf(dimensions ?? [], key).find(([id, value]) => id === 'customer' && !isHash(value))?.[1];

/**
 * Returns the page of a key's customer, or else of its policy.
 * @type {(policies: Policy[] | undefined, k: {policy: string, key: string}) => string}
 */
export const keyHref = (policies, { policy, key }) => {
  const customer = customerOf(policies?.find(p => p.name === policy)?.dimensions, key);
  return customer ? href('customers', customer) : href('limits', policy);
};

/** @param {{policy: Policy, value: string}} props */
export function KeyActions({ policy, value }) {
  const zone = useData('config').value?.usage.timezone;
  const parts = partsOf(policy.dimensions, value);
  const customer = customerOf(policy.dimensions, value);
  const client = parts.find(([id, part]) => part && !SHARED.includes(id));
  const comparable = parts.length > 0 && !parts.some(([, part]) => isHash(part)); // a condition needs the clear value
  const byOverride = comparable ? exempt(policy, parts) : undefined;
  const exemption = customer ? { ...exemptCustomer(customer, policy.name, zone), otherwise: byOverride } : byOverride;
  return [
    exemption && act(exemption),
    client ? act(block(client[0], client[1])) : value && !parts.length && act(blockUnclear(policy.dimensions)),
  ];
}

/** @type {(zone: string | undefined, value: string) => Field} */
export const untilField = (zone, value) => ({
  name: 'until',
  label: 'Expires',
  type: 'date',
  value,
  hint: `At the start of this day (${zone}). Leave blank for no expiry.`,
});

/** @type {(customer: string, policy: string, zone?: string) => Action} */
const exemptCustomer = (customer, policy, zone) => ({
  label: 'Exempt',
  title: `Exempt ${customer} from ${policy}`,
  stake:
    'This policy won’t limit the customer unless an override matches. Requests are still billed. When the exemption expires, the previous limit applies again.',
  fields: [untilField(zone, dayAfter(today(zone), 7))],
  request: ({ until }) => [
    'PATCH',
    path`customers/${customer}`,
    { limits: { [policy]: { limit: -1, until: until || undefined } } },
  ],
  done: `${customer} is exempt from ${policy}.`,
});

/**
 * Writes text for a condition. A client chose it, so nothing in it may read as a variable of the file.
 * @param {string} text
 */
const quoted = text => JSON.stringify(text).replaceAll('$', '\\u0024');

/** @type {(policy: Policy, parts: string[][]) => Action} */
const exempt = (policy, parts) => {
  const key = parts.map(([, value]) => value).join(':');
  const when = parts.map(([id, value]) => `${id} == ${quoted(value)}`).join(' && ');
  const action = { label: 'Exempt', title: `Exempt ${key} from ${policy.name}` };
  if (policy.source === 'file') {
    const paste = `overrides:\n  - when: '${when.replaceAll("'", "''")}'\n    limit: unlimited`;
    return {
      ...action,
      stake: 'This policy is defined in the configuration file. Add this as its first override:',
      paste,
    };
  }
  return {
    ...action,
    stake:
      'Until you undo this change, the key is exempt from this policy and from child policies that use a percentage of its limit. Other policies still apply.',
    request: () => ['PATCH', path`policies/${policy.name}`, { exempt: when }],
    done: `${key} is exempt from ${policy.name}.`,
  };
};

/** @type {Field} */
const LENGTH = {
  name: 'length',
  label: 'Duration',
  value: '24h',
  options: [
    ['1h', '1 hour'],
    ['24h', '1 day'],
    ['7d', '7 days'],
    ['30d', '30 days'],
    ['', 'until unblocked'],
  ],
};

/** @type {(dimension: string, value: string) => Action} */
export const block = (dimension, value) => ({
  label: 'Block',
  title: `Block ${dimension} ${value}`,
  stake: 'All requests from this client will be refused with 403, and its open streams will be closed.',
  fields: [LENGTH],
  request: ({ length }) => ['POST', 'blocks', { dimension, value, for: length || undefined }],
  done: `${value} is blocked.`,
});

/** @type {(dimensions: string[]) => Action} */
export const blockAny = dimensions => ({
  ...block('', ''),
  title: 'Block a client',
  fields: [
    { name: 'dimension', label: 'Dimension', value: dimensions[0], options: dimensions.map(id => [id]) },
    { name: 'value', label: 'Value or address range', required: true },
    LENGTH,
  ],
  request: ({ dimension, value, length }) => ['POST', 'blocks', { dimension, value, for: length || undefined }],
  done: 'Block added.',
});

/** @type {(dimensions: string[]) => Action} */
const blockUnclear = dimensions => ({
  ...blockAny([...new Set([...dimensions.filter(id => !SHARED.includes(id)), 'ip'])]),
  stake:
    'The client can’t be identified from this key. Enter a dimension value or an address from the access log. Matching requests will be refused with 403.',
});

/** @type {(key: string, spent: string, only?: string) => Action} */
export const reset = (key, spent, only) => ({
  label: 'Reset',
  title: `Reset ${key}`,
  stake: only
    ? `This resets the key’s counter for ${only}, making the full limit available again. Usage reports and invoices are not affected.`
    : 'This resets the key’s counters for every policy that renews, including quotas. Usage reports and invoices are not affected.',
  diff: [{ path: 'used', old: spent, new: 0 }],
  request: () => ['DELETE', only ? path`keys/${key}?policy=${only}` : path`keys/${key}`],
  final: 'The current counter values will be lost.',
  done: `${key} was reset.`,
});
