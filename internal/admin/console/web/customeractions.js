// What an admin can do to a customer and its API keys.

import { amountField, toText, toUnits } from './amounts.js';
import { call } from './api.js';
import { path } from './el.js';
import { age, allowance, day, dayAfter, exact, seconds, today, zoned } from './format.js';
import { untilField } from './keyactions.js';

/** @import { Action, Field, Request } from './dialog.js' */

/** @type {(c: CustomerSummary, change: object) => Request} */
const patch = (c, change) => ['PATCH', path`customers/${c.name}`, change];

/** @type {(c: CustomerSummary) => Promise<CustomerSummary>} */
const latest = async c => {
  // Unlike the customer's own page, the list doesn't price an invoice.
  const { customers } = await call('GET', path`customers?search=${c.name}&sort=match&limit=1`);
  return customers[0]?.name === c.name ? customers[0] : c;
};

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

/** @type {(next: NonNullable<CustomerSummary['next']>, zone?: string) => string} */
export const scheduled = (next, zone) => `change to ${next.plan || 'no plan'} on ${zoned(next.from, zone)}`;

/** @type {(c: CustomerSummary, plans: string[], zone?: string) => Action} */
export const changePlan = (c, plans, zone) => ({
  label: 'Change plan',
  title: `Change the plan for ${c.name}`,
  stake: ({ from }) => [
    from
      ? `The new limits apply from the start of that day (${zone}), and usage is not reset.`
      : 'The new limits apply immediately, and usage is not reset. Today is billed at the higher of the two fees.',
    Object.keys(c.limits ?? {}).length > 0 &&
      ` The custom limits for ${Object.keys(c.limits ?? {}).join(', ')} stay, and still replace the plan’s.`,
    c.next && ` Choosing another plan replaces the scheduled ${scheduled(c.next, zone)}.`,
  ],
  fields: [
    planField([...new Set([...plans, c.plan])].filter(Boolean), c.plan),
    { name: 'from', label: 'Starts', type: 'date', hint: 'Leave blank to change the plan now.' },
  ],
  read: async () => ({ plan: (await latest(c)).plan }),
  request: (_, { plan, from }) => patch(c, { plan, from }),
  done: ({ from }) => `Plan ${from ? 'change scheduled' : 'changed'} for ${c.name}.`,
});

/** Setting the current plan again removes the scheduled one. @type {(c: CustomerSummary) => Action} */
export const cancelPlanChange = c => ({
  label: 'Cancel plan change',
  title: `Cancel the scheduled plan change for ${c.name}`,
  stake: `${c.name} will stay ${c.plan ? `on the ${c.plan} plan` : 'without a plan'}.`,
  request: () => patch(c, { plan: c.plan }),
  done: 'Plan change canceled.',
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

/** Returns a limit without its top-ups. @param {Left} l */
export const baseLimit = l => l.limit - (l.topped_up ?? 0);

/**
 * Proposes twice the limit. A new custom limit lasts until the month ends for a monthly quota, and else for a week.
 * @type {(c: CustomerSummary, l: Left, zone?: string) => Action}
 */
export const raiseLimit = (c, l, zone) => {
  const { policy, currency } = l;
  const nextMonth = dayAfter(`${today(zone).slice(0, 8)}01`, 31).replace(/\d\d$/, '01');
  const soon = l.window === 'month' ? nextMonth : dayAfter(today(zone), 7);
  let own = c.limits?.[policy];
  const current = () => ({
    limit: own?.limit === -1 ? '' : toText(own?.limit, currency),
    burst: toText(own?.burst, currency),
    until: own?.until?.slice(0, 10) ?? '',
  });
  const { limit, burst, until } = current();
  const twice = baseLimit(l) > 0 ? toText(2 * baseLimit(l), currency) : undefined;
  return {
    label: l.limit < 0 ? 'Set limit' : 'Raise limit',
    title: `Set a custom ${policy} limit for ${c.name}`,
    stake: `The current limit is ${allowance(l, baseLimit(l), exact)}, and ${own?.until ? 'the new limit replaces it' : 'it applies again when the new limit expires'}. Top-ups are added to the new limit. Usage is not reset.`,
    fields: [
      { ...amountField('limit', 'Limit', currency), value: limit, proposed: twice, required: true },
      {
        ...amountField('burst', 'Burst', currency),
        value: burst,
        hint: 'Leave blank for the default.',
        applies: () => l.burst !== l.limit || !!own?.burst,
      },
      {
        ...untilField(zone, until),
        proposed: own || l.window === 'never' ? undefined : soon,
        applies: () => l.window !== 'never',
      },
    ],
    async read() {
      own = (await latest(c)).limits?.[policy];
      return current();
    },
    // The gateway replaces a custom limit as a whole, so untouched fields repeat what it has.
    request: (values, changed) =>
      patch(c, {
        limits: {
          [policy]: {
            limit: toUnits(values.limit, currency),
            burst: values.burst ? toUnits(values.burst, currency) : undefined,
            until: changed.until ?? own?.until,
          },
        },
      }),
    done: `${c.name} now has a custom limit for ${policy}.`,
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

/** @type {(c: CustomerSummary, zone?: string) => Action} */
export const createKey = (c, zone) => ({
  label: 'Create API key',
  title: `Create an API key for ${c.name}`,
  stake: 'The key works immediately and is shown only once.',
  fields: [
    { name: 'name', label: 'Name (optional)' },
    { ...untilField(zone, ''), name: 'expires' },
    { name: 'scopes', label: 'Scopes (space-separated)' },
  ],
  request: ({ name, expires, scopes }) => [
    'POST',
    'api-keys',
    { customer: c.name, name, expires: expires || undefined, scopes: scopes.match(/[^\s,]+/g) ?? [] },
  ],
  done: `API key created for ${c.name}.`,
});

/** Keys can share a name, so the ID is always given. @param {APIKey} key */
const keyTitle = key => (key.name ? `${key.name} (${key.id})` : key.id);

const OVERLAPS = { '1h': 'in 1 hour', '24h': 'in 1 day', '7d': 'in 7 days', '30d': 'in 30 days' };

/** @type {(key: APIKey, zone?: string) => Action} */
export const rotateKey = (key, zone) => {
  const expiry = key.expires ? Date.parse(key.expires) : Infinity;
  const end = (/** @type {string} */ overlap) => Math.min(expiry, Date.now() + seconds(overlap) * 1000);
  // A rotation never extends a key's life, so the overlaps that outlast the key are all the same choice.
  const shorter = Object.entries(OVERLAPS).filter(([overlap]) => end(overlap) < expiry);
  const longer = Object.keys(OVERLAPS).at(shorter.length);
  const options = [['0', 'immediately'], ...shorter, ...(longer ? [[longer, 'when it expires']] : [])];
  return {
    label: 'Rotate',
    title: `Rotate the API key ${keyTitle(key)}`,
    stake: ({ overlap, expires }) => {
      const newExpiry = expires ? `${day(expires)}, 00:00 ${zone}` : key.expires && zoned(expiry, zone);
      return [
        `The old key stops working ${overlap === '0' ? 'immediately' : `on ${zoned(end(overlap), zone)}`}. `,
        `The new key has the same name and scopes, and ${newExpiry ? `expires on ${newExpiry}` : 'never expires'}. It is shown only once.`,
      ];
    },
    fields: [
      { name: 'overlap', label: 'Old key stops working', value: shorter.length ? '24h' : '1h', options },
      {
        name: 'expires',
        label: 'New key expires',
        type: 'date',
        hint: 'Leave blank to keep the old key’s expiry.',
        applies: () => !!key.expires,
      },
    ],
    diff: [
      { path: `api-keys.${key.id}.state`, old: 'active', new: 'rotated' },
      { path: 'api-keys.(new key).customer', old: null, new: key.customer },
    ],
    request: ({ overlap }, { expires }) => ['POST', path`api-keys/${key.id}/rotate`, { overlap, expires }],
    final: ({ overlap }) => (overlap === '0' ? 'Requests that use the old key will be refused with 401.' : ''),
    done: 'API key rotated.',
  };
};

/** @type {(key: APIKey, isLast: boolean, zone?: string) => Action} */
export const revokeKey = (key, isLast, zone) => ({
  label: 'Revoke',
  title: `Revoke the API key ${keyTitle(key)}`,
  stake: [
    `This key belongs to ${key.customer}${key.created ? `, and was created on ${zoned(key.created, zone)}` : ''}. `,
    key.last_used ? `It was last used ${age(key.last_used)} ago. ` : 'No use of it has been recorded. ',
    'Requests that use it will be refused with 401.',
    isLast && ' It is the customer’s last active key.',
  ],
  request: () => ['POST', path`api-keys/${key.id}/revoke`],
  final: 'The client will need a new key. To pause access temporarily, suspend the customer instead.',
  done: 'API key revoked.',
});
