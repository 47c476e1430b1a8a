// The form that adds or edits a policy, and the dialog that deletes one.

import { call, useData } from './api.js';
import { act } from './dialog.js';
import { path, t } from './el.js';

/** @import { Action, Field, Values } from './dialog.js' */
/** @typedef {Responses['config'] | undefined} Config */

const BUCKETS = ['token_bucket', 'leaky_bucket', 'adaptive'];
const ALGORITHMS = [...BUCKETS, 'sliding_window', 'fixed_window', 'quota', 'concurrency'];

/** What the API shows for a setting that has no effect. @type {Record<string, unknown>} */
const DEFAULTS = { on_outage: 'cluster', granularity: 60, cost: '1', timezone: 'UTC' };
const READ_ONLY = ['source', 'durable', 'misfit', 'warnings', 'excess', 'adaptive', 'derived_bursts', 'currency'];
const OFFERED = 'name dimensions algorithm limit window burst routes when mode scope action max_wait order'.split(' ');

/** Returns the dimensions that a policy can count by. @param {Config} config */
export const dimensionsOf = config => [
  ...new Set([
    'ip',
    ...(config?.dimensions ?? []).map(d => d.name),
    ...(config?.plans?.length ? ['customer', 'plan', 'key_id'] : []),
    ...['host', 'route', 'path', 'method'],
  ]),
];

/** A policy that the gateway has rejected has only its stored keys. @type {(p: Policy) => Policy} */
export const withDefaults = p =>
  Object.assign(
    { dimensions: [], routes: [], overrides: [], algorithm: BUCKETS[0], window: '1s', mode: 'off', scope: 'local' },
    p,
  );

/** Returns the settings that the form doesn't offer, as text. @type {(p: Partial<Policy>) => [string, string][]} */
export const otherSettings = p =>
  Object.entries(p)
    .filter(([key, value]) => !OFFERED.includes(key) && !READ_ONLY.includes(key) && value !== DEFAULTS[key])
    .map(([key, value]) => /** @type {[string, string]} */ ([key, shortly(value)]))
    .filter(([, text]) => text);

/** @type {(value: unknown) => string} */
const shortly = value => {
  if (Array.isArray(value)) return value[0] instanceof Object ? String(value.length) : value.join(', ');
  return value instanceof Object ? JSON.stringify(value) : String(value ?? '');
};

/** @param {Partial<Policy>} p */
export const burstFollowsLimit = p => '' in (p.derived_bursts ?? {});

/** @param {Partial<Policy>} p */
const countsMessages = p => /\.messages\b/.test(p.settle ?? '');

/** Returns the text of each field. A policy without keys gives the defaults. @type {(p: Partial<Policy>) => Values} */
const valuesOf = p => {
  const isQuota = p.algorithm === 'quota';
  /** @param {number | string} [units] */
  const amount = (units = '') => String(p.currency && typeof units === 'number' ? units / 1e6 : units);
  return {
    name: '',
    dimensions: p.dimensions?.join(', ') ?? 'ip',
    algorithm: p.algorithm ?? BUCKETS[0],
    limit: amount(p.limit),
    window: (!isQuota && p.window) || '1s',
    period: (isQuota && p.window) || 'month',
    burst: burstFollowsLimit(p) ? '' : amount(p.burst),
    mode: p.mode ?? 'enforce',
    action: p.action ?? 'reject',
    max_wait: p.max_wait === '0s' ? '' : (p.max_wait ?? ''),
    order: p.order ?? 'arrival',
    scope: p.scope ?? '',
    routes: p.routes?.join(', ') ?? '',
    when: p.when ?? '',
  };
};

/** @param {Partial<Policy>} p */
export const chargesPrices = p => /\.price\b/.test(`${p.cost} ${p.settle}`);

/** @type {(p: Partial<Policy>, config?: Config) => Field[]} */
const fieldsOf = (p, config) => {
  const current = valuesOf(p);
  const money = p.currency ?? (chargesPrices(p) && 'millionths of the currency');
  const unit = money ? ` (${money})` : '';
  const scopes = [['local'], ['cluster'], ['strict']];
  /** @type {Field[]} */
  const fields = [
    { name: 'name', label: 'Name', required: true, applies: () => !p.name },
    {
      name: 'dimensions',
      label: 'Count by',
      hint: `Any of ${dimensionsOf(config).join(', ')}. Without one, all requests share the limit.`,
    },
    { name: 'algorithm', label: 'Algorithm', options: ALGORITHMS.map(id => [id, id.replace('_', ' ')]) },
    { name: 'limit', label: `Limit${unit}`, required: true, hint: p.parent && 'A number, or a share such as 50%.' },
    {
      name: 'window',
      label: 'Window',
      required: true,
      hint: 'Such as 1s, 1m or 24h.',
      applies: v => v.algorithm !== 'quota' && v.algorithm !== 'concurrency',
    },
    {
      name: 'period',
      label: 'Renews',
      options: [...['hour', 'day', 'week', 'month', 'year'].map(id => [id, `every ${id}`]), ['never']],
      applies: v => v.algorithm === 'quota',
    },
    {
      name: 'burst',
      label: `Burst${unit}`,
      hint: 'If empty, it follows the limit.',
      applies: v => BUCKETS.includes(v.algorithm),
    },
    { name: 'mode', label: 'Mode', options: [['enforce'], ['shadow', 'shadow: only count'], ['off']] },
    { name: 'action', label: 'Over the limit', options: [['reject'], ['queue'], ['tag', 'tag and allow']] },
    {
      name: 'max_wait',
      label: 'Longest wait',
      hint: 'Such as 500ms, up to 1m.',
      applies: v => v.action === 'queue' || (v.action === 'reject' && countsMessages(p)),
    },
    {
      name: 'order',
      label: 'Queue order',
      options: [['arrival'], ['fair', 'fair: by priority and tenant']],
      applies: v => v.action === 'queue',
    },
    {
      name: 'scope',
      label: 'Scope',
      options: p.name ? scopes : [['', `default (${config?.default_scope ?? 'local'})`], ...scopes],
    },
    { name: 'routes', label: 'Routes (optional)', hint: 'If empty, all routes.' },
    { name: 'when', label: 'Condition (optional)', hint: 'For one client: ip == "203.0.113.7"' },
    {
      name: 'remove',
      label: 'Settings to remove (optional)',
      hint: 'Name those of the kept settings that no longer fit.',
      applies: v => otherSettings(p).length > 0 && ['algorithm', 'window', 'scope'].some(id => v[id] !== current[id]),
    },
  ];
  return fields.map(field => ({ ...field, value: current[field.name] }));
};

/** @param {string} text */
const list = text => text.split(/[\s,]+/).filter(Boolean);

/** Returns what a field's text sets. Null removes the key. @type {(p: Partial<Policy>, name: string, text: string) => unknown} */
const settingOf = (p, name, text) => {
  // A child would inherit what it omits.
  if (!text && !(p.parent && ['dimensions', 'routes', 'when'].includes(name))) return null;
  if (name === 'dimensions' || name === 'routes') return list(text);
  const number = p.currency ? /^\d+(\.\d{1,6})?$/ : /^\d+$/; // In much of the world, 10.000 is ten thousand.
  const isNumber = (name === 'limit' || name === 'burst') && number.test(text);
  if (!isNumber) return text;
  return p.currency ? Math.round(Number(text) * 1e6) : Number(text);
};

/**
 * Returns the keys that were changed, and removes those that the new algorithm or action doesn't have.
 * @type {(p: Partial<Policy>, values: Values, changed: Values) => Record<string, unknown>}
 */
const changesOf = (p, values, { remove = '', ...changed }) => {
  const before = valuesOf(p);
  const keyOf = (/** @type {string} */ name) => (name === 'period' ? 'window' : name);
  /** @type {Record<string, unknown>} */
  const keys = Object.fromEntries(list(remove).map(key => [key, null]));
  for (const { name, required, applies = () => true } of fieldsOf(p)) {
    const applied = !!p.name && applies(before);
    const isNewlyNeeded = !applied && (required || name === 'period' || name === 'dimensions');
    if (!applies(values)) {
      if (applied) keys[keyOf(name)] ??= null;
    } else if (name in changed || isNewlyNeeded) keys[keyOf(name)] = settingOf(p, name, values[name].trim());
  }
  return keys;
};

/** @param {Record<string, unknown>} keys */
const asYAML = keys =>
  Object.entries(keys)
    .map(([key, value]) => (value === null ? `# remove ${key}` : `${key}: ${JSON.stringify(value)}`))
    .join('\n');

/**
 * Returns a changed copy of a file's policy that the gateway can validate. It lacks the keys whose secrets are hidden.
 * @type {(p: Policy, changes: Record<string, unknown>) => object}
 */
const copyOf = (p, changes) => {
  const { algorithm, limit, action, parent, settle } = p;
  const window = algorithm === 'concurrency' ? null : p.window;
  const copy = {
    name: `${p.name}-copy`,
    algorithm,
    limit,
    window,
    action,
    max_wait: p.max_wait,
    parent,
    settle,
    ...changes,
  };
  return Object.fromEntries(Object.entries(copy).filter(([, value]) => value !== null && value !== ''));
};

export function AddPolicy() {
  /** @type {Action} */
  const action = {
    label: 'Add policy',
    title: 'Add a policy',
    stake: 'The policy applies at once.',
    fields: fieldsOf({}, useData('config').value),
    request: (values, changed) => {
      const keys = Object.entries(changesOf({}, values, changed)).filter(([, value]) => value !== null);
      return ['POST', 'policies', Object.fromEntries(keys)];
    },
    done: 'The policy was added.',
  };
  return act(action, '');
}

/** @type {(policy: Policy, config: Config) => Action} */
export const editPolicy = (policy, config) => {
  const url = path`policies/${policy.name}`;
  const kept = otherSettings(policy).map(([key, text], i) => [i > 0 && ', ', t('code', `${key}: ${text}`)]);
  const others = [
    policy.parent && ` Inherited settings follow ${policy.parent} until you change them.`,
    kept.length > 0 && [' These settings are kept: ', kept, '.'],
  ];
  const form = { label: 'Edit', title: `Edit the policy ${policy.name}`, fields: fieldsOf(policy, config) };
  if (policy.source === 'file')
    return {
      ...form,
      stake: ['This policy is defined in the configuration file. Make the changes there, and reload it.', others],
      paste: (values, changed) => asYAML(changesOf(policy, values, changed)),
      request: (values, changed) => ['POST', 'policies', copyOf(policy, changesOf(policy, values, changed))],
    };
  let latest = policy;
  return {
    ...form,
    confirm: 'Save',
    stake: ['The change applies at once.', others],
    async read() {
      latest = { ...(await call('GET', url)), currency: policy.currency };
      return valuesOf(latest);
    },
    request: (values, changed) => ['PATCH', url, { set: changesOf(latest, values, changed) }],
    done: `${policy.name} was changed.`,
  };
};

/**
 * Proposes the values of a trial. `seen` is the policy as it was when the trial began.
 * @type {(seen: Policy, trial: {limit?: number, burst?: number}) => Action}
 */
export const applyTrial = (seen, trial) => {
  const edit = editPolicy(seen, undefined);
  const current = valuesOf(seen);
  const proposed = valuesOf({ ...trial, currency: seen.currency });
  const dials = fieldsOf(seen).filter(f => f.name === 'limit' || (f.name === 'burst' && f.applies?.(current)));
  return {
    ...edit,
    label: 'Apply',
    confirm: 'Apply',
    title: `Change the limit of ${seen.name}`,
    stake: 'The new limit applies at once. Plan limits, overrides and custom limits are not affected.',
    fields: dials.map(f => ({ ...f, applies: undefined, proposed: proposed[f.name] || undefined })),
    request: (_, changed) => [
      'PATCH',
      path`policies/${seen.name}`,
      { set: Object.fromEntries(Object.entries(changed).map(([key, text]) => [key, settingOf(seen, key, text)])) },
    ],
  };
};

/** @type {(p: Policy) => Action} */
export const deletePolicy = p => ({
  label: 'Delete',
  title: `Delete the policy ${p.name}`,
  stake: 'The policy stops counting and limiting requests at once. Undo restores its settings.',
  request: () => ['DELETE', path`policies/${p.name}`],
  done: `${p.name} was deleted.`,
});
