// What would another limit have done to the recorded traffic?

import { call } from './api.js';
import { act } from './dialog.js';
import { keyName, t } from './el.js';
import { allowance, num, percent, sentence, span, worth } from './format.js';
import { useEffect, useRef, useState } from './lib/hooks.js';
import { h } from './lib/preact.js';
import { Copy, loaded } from './parts.js';
import { applyTrial, burstFollowsLimit } from './policyform.js';

/** @param {{policy: Policy}} props */
export function WhatIf({ policy }) {
  // Only what the user has set, and the policy as it was before.
  const [{ typed, seen }, setTyped] = useState({
    typed: /** @type {{limit?: number, burst?: number}} */ ({}),
    seen: policy,
  });
  const current = { limit: Number(policy.limit), burst: Number(policy.burst) || undefined };
  const limit = typed.limit ?? current.limit;
  const burst = typed.burst ?? (burstFollowsLimit(policy) ? limit : current.burst);
  const trial = { limit, burst };
  const changed = limit !== current.limit || burst !== current.burst;
  /** @param {typeof typed} values */
  const set = values => setTyped({ typed: { ...typed, ...values }, seen: changed ? seen : policy });
  const startOver = () => setTyped({ typed: {}, seen: policy });
  useEffect(() => {
    if (!changed) startOver(); // The trial was applied.
  }, [current.limit, current.burst]);
  const [reading, setReading] = useState(
    /** @type {import('./api.js').Reading<Simulation> & {changed?: boolean}} */ ({}),
  );
  const queue = useRef(/** @type {Promise<unknown>} */ (Promise.resolve()));
  useEffect(() => {
    let wanted = true;
    const simulate = () =>
      call('POST', `policies/${encodeURIComponent(policy.name)}/simulate`, { ...trial, minutes: 60 }).then(
        value => wanted && setReading({ value, changed }),
        e => wanted && setReading({ error: sentence(e.message) }),
      );
    // The gateway runs one simulation at a time, so trials that are outdated by their turn are skipped.
    const timer = setTimeout(() => {
      queue.current = queue.current.then(() => wanted && simulate());
    }, 200);
    return () => {
      wanted = false;
      clearTimeout(timer);
    };
  }, [limit, burst, changed]);

  const namesBurst = burst && (typed.burst || !burstFollowsLimit(policy));
  const yaml = `limit: ${limit}${namesBurst ? `, burst: ${burst}` : ''}`;
  return t(
    'section.whatif',
    t('h2', 'Try a different limit on recent traffic'),
    t(
      'div.dials',
      dial(`Limit (currently ${allowance(policy)})`, current.limit, limit, policy.currency, value =>
        set({ limit: value }),
      ),
      current.burst && burst && dial('Burst', current.burst, burst, policy.currency, value => set({ burst: value })),
    ),
    loaded(reading, result => outcome(result, reading.changed)),
    changed &&
      t(
        'div.line.act',
        policy.source === 'file' ? h(Copy, { text: yaml }) : act(applyTrial(seen, typed), 'do'),
        t('code.grow', yaml),
        t('button', { onClick: startOver }, 'Start over'),
      ),
    changed &&
      policy.source === 'file' &&
      t('p.why.after', 'This policy is defined in the configuration file. Paste these values there to apply them.'),
  );
}

/**
 * A slider from a tenth to ten times the current value, and a field for an exact one.
 * @type {(label: string, current: number, value: number, currency: string | undefined, set: (value: number) => void)
 *   => import('./el.js').Child}
 */
const dial = (label, current, value, currency, set) => {
  const unitsPerStep = currency ? 1e6 : 1;
  const scale = Array.from({ length: 41 }, (_, i) =>
    i === 20 ? current : Math.ceil(+(current * 10 ** (i / 20 - 1)).toPrecision(2)),
  );
  const stops = [...new Set(scale)];
  const position = stops.findLastIndex(stop => stop <= value);
  return t(
    'div.dial',
    t('span.why', label),
    t('input', {
      type: 'range',
      max: stops.length - 1,
      value: position,
      'aria-label': label,
      'aria-valuetext': worth(value, currency, num),
      onInput: e => set(stops[+e.target.value]),
    }),
    t('input.number', {
      type: 'number',
      min: 1 / unitsPerStep,
      step: 1 / unitsPerStep,
      'aria-label': `${label}, exact value`,
      // A redraw must not overwrite what is being typed.
      ref: (/** @type {HTMLInputElement | null} */ field) => {
        if (field && field !== document.activeElement) field.value = String(value / unitsPerStep);
      },
      onInput: e => {
        const units = Math.round(+e.target.value * unitsPerStep);
        if (units >= 1) set(units);
      },
    }),
  );
};

/** @type {(result: Simulation, changed?: boolean) => import('./el.js').Child} */
const outcome = ({ requests, now, then, pool, keys, covered }, changed) => [
  t(
    'p.lead',
    { 'aria-live': 'polite' },
    `Of ${num(requests)} requests in the last ${span(covered.seconds * 1000)}, ${changed ? 'these values would have limited' : 'the current values limit'} `,
    t('strong.limited', percent(then.refused / requests)),
    changed ? ` instead of ${percent(now.refused / requests)}.` : '.',
    !!pool?.more_per_s && [
      ` Pool ${pool.name} would have received up to ${num(Math.abs(pool.more_per_s))} ${pool.more_per_s < 0 ? 'fewer' : 'more'} requests per second.`,
      pool.full && t('strong.noroom', ' The pool is currently full.'),
    ],
  ),
  t('ul.hours', keys.slice(0, 5).map(keyChart)),
  covered.notes?.map(note => t('p.why', note)),
];

/** Draws what a key asked for over time, and how much of that passes. @param {SimulatedKey} k */
function keyChart(k) {
  const max = Math.max(1, ...k.asked);
  const area = (/** @type {number[]} */ values) => `M0 ${max}${values.map(v => `V${max - v}h1`).join('')}V${max}Z`;
  return t(
    'li',
    t(
      'div.line',
      t('span.grow', keyName(k.key)),
      k.refused_now !== k.refused_then && t('span.by', `${percent(k.refused_now / k.requests)} →`),
      t('strong.num', { class: k.refused_then && 'limited' }, `${percent(k.refused_then / k.requests)} limited`),
    ),
    t(
      'svg',
      { viewBox: `0 0 ${k.asked.length} ${max}`, preserveAspectRatio: 'none', 'aria-hidden': true },
      t('path.asked', { d: area(k.asked) }),
      t('path.passed', { d: area(k.passed) }),
    ),
  );
}
