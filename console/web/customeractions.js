// What an admin can do to a customer and its API keys.

import { path } from './el.js';
import { allowance, dayAfter, today } from './format.js';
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
  stake: 'Its fee runs from today. Create an API key on its page afterwards.',
  fields: [{ name: 'name', label: 'Name', required: true }, planField(plans, plans[0])],
  request: ({ name, plan }) => ['POST', 'customers', { name, plan }],
  done: 'The customer is added.',
});

/** @type {(c: CustomerSummary, plans: string[]) => Action} */
export const changePlan = (c, plans) => ({
  label: 'Change plan',
  title: `Change the plan of ${c.name}`,
  stake:
    'The new limits apply at once, and what it has spent stays spent. Today is billed at the higher of the two fees, also after Undo.',
  fields: [planField([...new Set([...plans, c.plan])].filter(Boolean), c.plan)],
  request: ({ plan }) => patch(c, { plan }),
  done: `${c.name} has its new plan.`,
});

/** @type {(c: CustomerSummary) => Action} */
export const suspendOrResume = c => {
  const request = () => patch(c, { suspended: !c.suspended });
  if (c.suspended)
    return {
      label: 'Resume',
      title: `Resume ${c.name}`,
      stake: 'Its requests pass again.',
      request,
      done: `${c.name} is resumed.`,
    };
  const stake = 'All its requests get 403 until you resume it. Its API keys and its fee stay.';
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
    title: `Set the limit ${l.policy} of ${c.name}`,
    stake: `It is ${allowance(l)} now. The present limit returns when this one ends. Top-ups are added to it, and what it has spent stays spent.`,
    fields: [
      { name: 'limit', label: 'Limit', type: 'number', value: twice(l.limit - (l.topped_up ?? 0)), required: true },
      ...(l.burst === l.limit ? [] : [{ name: 'burst', label: 'Burst', type: 'number', value: twice(l.burst) }]),
      ...(l.window === 'never' ? [] : [untilField(zone, end)]),
    ],
    request: ({ limit, burst, until }) =>
      patch(c, { limits: { [l.policy]: { limit: Number(limit), burst: Number(burst ?? 0), until } } }),
    done: `${c.name} has its own limit for ${l.policy}.`,
  };
};

/** @type {(c: CustomerSummary, policy: string) => Action} */
export const endOwnLimit = (c, policy) => ({
  label: 'Back to plan',
  title: `End the own limit ${policy} of ${c.name}`,
  stake: 'The plan’s limit applies at once. If it has spent more than that, it is refused.',
  request: () => patch(c, { limits: { [policy]: null } }),
  done: `${c.name} has its plan’s limit for ${policy}.`,
});

/** @type {(c: CustomerSummary) => Action} */
export const createKey = c => ({
  label: 'Create API key',
  title: `Create an API key for ${c.name}`,
  stake: 'It works at once, and is shown only once.',
  fields: [
    { name: 'name', label: 'Name, if you like' },
    { name: 'expires', label: 'Expires', type: 'date', hint: 'Empty: never.' },
    { name: 'scopes', label: 'Scopes, with spaces between' },
  ],
  request: ({ name, expires, scopes }) => [
    'POST',
    'api-keys',
    { customer: c.name, name, expires, scopes: scopes.match(/[^\s,]+/g) ?? [] },
  ],
  done: `${c.name} has a new API key.`,
});

/** @type {(key: APIKey, isLast: boolean) => Action} */
export const revokeKey = (key, isLast) => ({
  label: 'Revoke',
  title: `Revoke the API key ${key.name || key.id}`,
  stake: `Requests with it get 401.${isLast ? ` It is the last one of ${key.customer}.` : ''}`,
  request: () => ['POST', path`api-keys/${key.id}/revoke`],
  final: 'A revoked key may have leaked, so the client needs a new one. To pause a customer, suspend it.',
  done: 'The API key is revoked.',
});
