// What an admin can do to a customer and its API keys.

import { path } from './el.js';
import { allowance, dayAfter, today, unitHint } from './format.js';
import { untilField } from './keyactions.js';

/** @import { Action, Field, Request } from './dialog.js' */

/** @type {(c: CustomerSummary, change: object) => Request} */
const patch = (c, change) => ['PATCH', path`customers/${c.name}`, change];

/** @type {(plans: string[], value?: string) => Field} */
const planField = (plans, value = '') => ({
  name: 'plan',
  label: 'Plan',
  value,
  options: [...plans.map(id => [id]), ['', 'none']],
});

/** @type {(plans: string[]) => Action} */
export const createCustomer = plans => ({
  label: 'Add customer',
  title: 'Add a customer',
  stake: 'Billing starts today. You can then create an API key on the customer’s page.',
  fields: [{ name: 'name', label: 'Name', required: true }, planField(plans, plans[0])],
  request: ({ name, plan }) => ['POST', 'customers', { name, plan }],
  done: 'Customer added.',
});

/** @type {(c: CustomerSummary, plans: string[]) => Action} */
export const changePlan = (c, plans) => ({
  label: 'Change plan',
  title: `Change the plan for ${c.name}`,
  stake: 'The new limits apply immediately, and usage is not reset. Today is billed at the higher of the two fees.',
  fields: [planField([...new Set([...plans, c.plan])].filter(Boolean), c.plan)],
  request: ({ plan }) => patch(c, { plan }),
  done: `Plan changed for ${c.name}.`,
});

/** @type {(c: CustomerSummary) => Action} */
export const suspendOrResume = c => {
  const request = () => patch(c, { suspended: !c.suspended });
  if (c.suspended)
    return {
      label: 'Resume',
      title: `Resume ${c.name}`,
      stake: 'This customer’s requests will be allowed again.',
      request,
      done: `${c.name} is active again.`,
    };
  const stake =
    'All requests will be refused with 403 until you resume this customer. API keys are kept, and the plan’s fee is still charged.';
  return { label: 'Suspend', title: `Suspend ${c.name}`, stake, request, done: `${c.name} is suspended.` };
};

/**
 * Proposes twice the limit: until the month ends for a monthly quota, and else for a week.
 * @type {(c: CustomerSummary, l: Left, zone?: string) => Action}
 */
export const raiseLimit = (c, l, zone) => {
  const nextMonth = dayAfter(`${today(zone).slice(0, 8)}01`, 31).replace(/\d\d$/, '01');
  const soon = l.window === 'month' ? nextMonth : dayAfter(today(zone), 7);
  const end = l.from === 'customer' && !l.until ? '' : soon; // a permanent own limit stays permanent
  const twice = (/** @type {number} */ n) => (n > 0 ? 2 * n : '');
  return {
    label: l.limit < 0 ? 'Set limit' : 'Raise limit',
    title: `Set a custom ${l.policy} limit for ${c.name}`,
    stake: `The current limit is ${allowance(l)}, and it applies again when the new limit expires. Top-ups are added to the new limit. Usage is not reset.`,
    fields: [
      {
        name: 'limit',
        label: 'Limit',
        type: 'number',
        value: twice(l.limit - (l.topped_up ?? 0)),
        required: true,
        hint: unitHint(l.currency),
      },
      ...(l.burst === l.limit ? [] : [{ name: 'burst', label: 'Burst', type: 'number', value: twice(l.burst) }]),
      ...(l.window === 'never' ? [] : [untilField(zone, end)]),
    ],
    request: ({ limit, burst, until }) =>
      patch(c, {
        limits: { [l.policy]: { limit: Number(limit), burst: Number(burst ?? 0), until: until || undefined } },
      }),
    done: `${c.name} now has a custom limit for ${l.policy}.`,
  };
};

/** @type {(c: CustomerSummary, policy: string) => Action} */
export const endOwnLimit = (c, policy) => ({
  label: 'Use plan limit',
  title: `Remove the custom ${policy} limit for ${c.name}`,
  stake:
    'The plan’s limit applies immediately. If the customer has already exceeded it, further requests will be limited.',
  request: () => patch(c, { limits: { [policy]: null } }),
  done: `${c.name} now has the plan’s limit for ${policy}.`,
});

/** @type {(c: CustomerSummary) => Action} */
export const createKey = c => ({
  label: 'Create API key',
  title: `Create an API key for ${c.name}`,
  stake: 'The key works immediately and is shown only once.',
  fields: [
    { name: 'name', label: 'Name (optional)' },
    { name: 'expires', label: 'Expires', type: 'date', hint: 'Leave blank for no expiry.' },
    { name: 'scopes', label: 'Scopes (space-separated)' },
  ],
  request: ({ name, expires, scopes }) => [
    'POST',
    'api-keys',
    { customer: c.name, name, expires: expires || undefined, scopes: scopes.match(/[^\s,]+/g) ?? [] },
  ],
  done: `API key created for ${c.name}.`,
});

/** @type {(key: APIKey) => Action} */
export const rotateKey = key => ({
  label: 'Rotate',
  title: `Rotate the API key ${key.name || key.id}`,
  stake: 'This creates a replacement key with the same name, scopes and expiry. The new key is shown only once.',
  fields: [
    {
      name: 'overlap',
      label: 'Old key stops working',
      value: '24h',
      options: [
        ['0', 'immediately'],
        ['1h', 'in 1 hour'],
        ['24h', 'in 1 day'],
        ['7d', 'in 7 days'],
        ['30d', 'in 30 days'],
      ],
    },
  ],
  diff: [
    { path: `api-keys.${key.id}.state`, old: 'active', new: 'rotated' },
    { path: 'api-keys.(new key).customer', old: null, new: key.customer },
  ],
  request: ({ overlap }) => ['POST', path`api-keys/${key.id}/rotate`, { overlap }],
  final: ({ overlap }) => (overlap === '0' ? 'Requests that use the old key will be refused with 401.' : ''),
  done: 'API key rotated.',
});

/** @type {(key: APIKey, isLast: boolean) => Action} */
export const revokeKey = (key, isLast) => ({
  label: 'Revoke',
  title: `Revoke the API key ${key.name || key.id}`,
  stake: `Requests that use this key will be refused with 401.${isLast ? ` This is the last active key for ${key.customer}.` : ''}`,
  request: () => ['POST', path`api-keys/${key.id}/revoke`],
  final: 'The client will need a new key. To pause access temporarily, suspend the customer instead.',
  done: 'API key revoked.',
});
