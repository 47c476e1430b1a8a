// The one picture for everything that has a limit: water up to a crest, and beyond it what is refused or waits.
import { t } from './el.js';
import { percent, seconds } from './format.js';

/** The crest is at this percentage of every gauge, so the crests in a table form one line. */
const CREST = 72;

/** @param {number} x */
const clamp = x => Math.max(0, Math.min(1, x || 0));

/** @param {{used: number, over?: number, kind?: string, mark?: number, full?: boolean}} shares of the limit */
export function gauge({ used, over = 0, kind = 'limited', mark, full }) {
  const label = `${percent(clamp(used))} used${over > 0 ? `, ${percent(over)} over the limit` : ''}`;
  return t(
    'span.gauge',
    { role: 'img', 'aria-label': label, title: label },
    t('span.water', { class: full && 'full', style: { width: `${clamp(used) * CREST}%` } }),
    mark !== undefined && t('span.pace', { style: { insetInlineStart: `${mark * CREST}%` } }),
    over > 0 && t('span.spill', { class: kind, style: { width: `${(100 - CREST) * (1 - 1 / (1 + over))}%` } }),
    t('span.crest'),
  );
}

/**
 * Returns how much of a quota's period has passed.
 * @type {(window: string | undefined, leftMs: number) => number | undefined}
 */
export const elapsed = (window, leftMs) => {
  const hours = { hour: 1, day: 24, week: 168, month: 730.5, year: 8766 }[window ?? ''];
  return hours && clamp(1 - leftMs / (hours * 3600e3));
};

/** @param {Limit} limit */
export const isRate = limit => limit.algorithm !== 'quota' && limit.algorithm !== 'concurrency';

/** @param {Key} key */
export const refused = key => key.rate_1m?.refused ?? 0;

/**
 * Returns what a key used and what it was refused, as shares of its limit. The last minute's counts are scaled down to a
 * shorter window, but never up. A longer window goes by what is left.
 * @param {Key} key
 */
export function fill(key) {
  if (key.limit === 0) return { used: 1, over: 0 };
  const spent = key.remaining === null ? NaN : 1 - key.remaining / capacity(key);
  if (!isRate(key)) return { used: spent, over: 0 };
  const cost = key.rate_1m?.allowed && key.spent_1m ? key.spent_1m / key.rate_1m.allowed : 1;
  const scale = isCounted(key) ? 1 : seconds(key.window) / key.recent.seconds;
  const share = (cost * scale) / key.limit / (key.gateways ?? 1); // the counts are sums, and each gateway has the limit
  return { used: isByRemainder(key) ? spent : key.recent.allowed * share, over: key.recent.refused * share };
}

/** Whether a key's use goes by what is left, because its last minute doesn't show it. @param {Key} key */
export const isByRemainder = key => seconds(key.window) > 60 || !!key.used_up;

/** Whether a key's recent requests cover no more than its window, so they make no rate. @param {Key} key */
export const isCounted = key => seconds(key.window) >= Math.min(60, key.recent.seconds);

/** Returns the units that a key has after a long pause. @param {Key} key */
export const capacity = key => (isRate(key) && key.algorithm.endsWith('_bucket') && key.burst) || key.limit;

/** @param {Key} key */
export const keyGauge = key =>
  gauge({
    ...fill(key),
    kind: key.mode === 'shadow' ? 'shadow' : 'limited',
    mark: elapsed(key.window, key.reset_after_ms),
  });
