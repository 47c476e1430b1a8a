// What an admin can do about a key that is limited: exempt it, block it, or clear what it has spent.

import { useZone } from './api.js';
import { act } from './dialog.js';
import { href, path } from './el.js';
import { dayAfter, today } from './format.js';

/** @import { Action, Field } from './dialog.js' */

/** Dimensions that many clients share, so that blocking a value shuts them all out. */
const SHARED = ['host', 'method', 'path', 'route', 'plan'];
const WITHOUT_COLON = ['method', 'route', 'plan', 'key_id'];

/** The address that a key has in place of a value that the request lacked. */
export const STAND_IN = /^ip=([\d.]+|[\da-f:]+\/\d+)$/;

/** Names of dimensions that usually stand for one client, and for a group of clients. */
const NARROW = /user|key|token|session|device|email|^ip$/;
const WIDE = /tenant|customer|org|account|company|team|project|workspace/;

/** @param {string} dimension */
const breadth = dimension => +WIDE.test(dimension) - +NARROW.test(dimension);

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
  const zone = useZone();
  const parts = partsOf(policy.dimensions, value);
  const customer = customerOf(policy.dimensions, value);
  const comparable = parts.length > 0 && !parts.some(([, part]) => isHash(part) || STAND_IN.test(part)); // a condition needs the clear value
  const byOverride = comparable ? exempt(policy, parts) : undefined;
  // A custom limit applies to all of a customer's keys, so it fits only a key that is the customer.
  const isCustomer = customer && parts.length === 1;
  const exemption = isCustomer ? { ...exemptCustomer(customer, policy.name, zone), otherwise: byOverride } : byOverride;
  const blocking = parts.length || !value ? blockPart(parts) : blockUnclear(policy.dimensions);
  return [exemption && act(exemption), blocking && act(blocking)];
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

/** @type {(values: Record<string, string>) => import('./dialog.js').Request} */
const addBlock = ({ dimension, value, length }) => ['POST', 'blocks', { dimension, value, for: length || undefined }];

/** @type {(dimension: string, value: string) => Action} */
export const block = (dimension, value) => ({
  label: 'Block',
  title: `Block ${dimension} ${value}`,
  stake: `All requests with ${dimension} ${value} will be refused with 403 on every route, and their open streams will be closed.`,
  fields: [LENGTH],
  request: ({ length }) => addBlock({ dimension, value, length }),
  done: `${value} is blocked.`,
});

/**
 * A block matches one dimension, so a key with several offers a choice. It starts with the narrowest.
 * @type {(parts: string[][]) => Action | undefined}
 */
export const blockPart = parts => {
  const clients = parts
    .filter(([id, value]) => value && !SHARED.includes(id))
    .map(([id, value]) =>
      STAND_IN.test(value) && !parts.some(([other]) => other === 'ip')
        ? ['ip', value.slice('ip='.length)]
        : [id, value],
    )
    .toReversed() // keys usually go from the group to its member
    .sort(([a], [b]) => breadth(a) - breadth(b));
  if (clients.length < 2) return clients[0] && block(clients[0][0], clients[0][1]);
  const values = Object.fromEntries(clients);
  const others = (/** @type {string} */ id) =>
    clients
      .map(([other]) => other)
      .filter(other => other !== id)
      .join(' or ');
  return {
    label: 'Block',
    title: `Block ${clients.map(part => part.join(' ')).join(' or ')}`,
    stake: ({ dimension }) =>
      `${block(dimension, values[dimension]).stake} This applies whatever their ${others(dimension)}.`,
    fields: [
      {
        name: 'dimension',
        label: 'Block',
        value: clients[0][0],
        options: clients.map(part => [part[0], part.join(' ')]),
      },
      LENGTH,
    ],
    request: typed => addBlock({ ...typed, value: values[typed.dimension] }),
    done: ({ dimension }) => `${values[dimension]} is blocked.`,
  };
};

/** @type {(dimensions: string[]) => Action} */
export const blockAny = dimensions => ({
  label: 'Block',
  title: 'Block a client',
  stake: 'All matching requests will be refused with 403 on every route, and their open streams will be closed.',
  fields: [
    { name: 'dimension', label: 'Dimension', value: dimensions[0], options: dimensions.map(id => [id]) },
    { name: 'value', label: 'Value or address range', required: true },
    LENGTH,
  ],
  request: addBlock,
  done: 'Block added.',
});

/** @type {(dimensions: string[]) => Action} */
const blockUnclear = dimensions => ({
  ...blockAny([...new Set([...dimensions.filter(id => !SHARED.includes(id)), 'ip'])]),
  stake:
    'The client can’t be identified from this key. Enter a dimension value or an address from the access log. Matching requests will be refused with 403.',
});

/** The same key can mean another client in another policy. @type {(key: string, spent: string, policy: Policy) => Action} */
export const reset = (key, spent, policy) => ({
  label: 'Reset',
  title: `Reset ${key} in ${policy.name}`,
  stake: `This ${policy.dimensions.join(' and ')} gets the full limit of ${policy.name} again. Other policies, usage reports and invoices are not affected.`,
  diff: [{ path: 'used', old: spent, new: 0 }],
  request: () => ['DELETE', path`keys/${key}?policy=${policy.name}`],
  final: 'The current count will be lost.',
  done: `${key} was reset in ${policy.name}.`,
});
