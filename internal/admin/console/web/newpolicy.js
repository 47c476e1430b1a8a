// The dialog that adds a policy.

import { useData } from './api.js';
import { act } from './dialog.js';

/** @import { Action, Values } from './dialog.js' */

const ALGORITHMS = [
  'token_bucket',
  'sliding_window',
  'fixed_window',
  'leaky_bucket',
  'quota',
  'concurrency',
  'adaptive',
];

/** Returns the dimensions that a policy can count by. @param {Responses['config']} [config] */
export const dimensionsOf = config => [
  ...new Set([
    'ip',
    ...(config?.dimensions ?? []).map(d => d.name),
    ...(config?.plans?.length ? ['customer', 'plan', 'key_id'] : []),
    ...['host', 'route', 'path', 'method'],
  ]),
];

/** @param {string} text */
const list = text => text.split(/[\s,]+/).filter(Boolean);

/** Leaves out what is empty, so that the defaults apply. @param {Values} values */
const policyOf = ({ name, dimensions, limit, window, algorithm, burst, routes, when, mode, scope }) => ({
  name: name.trim(),
  dimensions: list(dimensions),
  algorithm,
  limit: Number(limit),
  window: (algorithm !== 'concurrency' && window.trim()) || undefined,
  burst: burst ? Number(burst) : undefined,
  routes: routes.trim() ? list(routes) : undefined,
  when: when.trim() || undefined,
  mode: mode === 'shadow' ? mode : undefined,
  scope: scope || undefined,
});

export function AddPolicy() {
  const config = useData('config').value;
  /** @type {Action} */
  const action = {
    label: 'Add policy',
    title: 'Add a policy',
    stake: 'The policy applies at once. Requests over its limit get 429, unless it is in shadow mode.',
    fields: [
      { name: 'name', label: 'Name', required: true },
      {
        name: 'dimensions',
        label: 'Count by',
        value: 'ip',
        hint: `Any of ${dimensionsOf(config).join(', ')}. Without one, all requests share the limit.`,
      },
      { name: 'limit', label: 'Limit', type: 'number', required: true },
      { name: 'window', label: 'Window', value: '1s', hint: 'Such as 1s or 1m, or month for a quota.' },
      {
        name: 'algorithm',
        label: 'Algorithm',
        value: ALGORITHMS[0],
        options: ALGORITHMS.map(id => [id, id.replace('_', ' ')]),
      },
      { name: 'burst', label: 'Burst (optional)', type: 'number' },
      { name: 'routes', label: 'Routes (optional)' },
      { name: 'when', label: 'Condition (optional)', hint: 'For one client: ip == "203.0.113.7"' },
      { name: 'mode', label: 'Mode', value: 'enforce', options: [['enforce'], ['shadow', 'shadow: only count']] },
      {
        name: 'scope',
        label: 'Scope',
        options: [['', `default (${config?.default_scope ?? 'local'})`], ['local'], ['cluster'], ['strict']],
      },
    ],
    request: values => ['POST', 'policies', policyOf(values)],
    done: 'The policy was added.',
  };
  return act(action, '');
}
