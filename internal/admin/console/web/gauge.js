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

/** Returns what a key used and what it was refused, as shares of its limit. @param {Key} key */
export function fill(key) {
  if (key.limit === 0) return { used: 1, over: 0 };
  if (!isRate(key)) return { used: key.remaining === null ? NaN : 1 - key.remaining / key.limit, over: 0 };
  const allowed = key.rate_1m?.allowed ?? 0;
  const cost = allowed && key.spent_1m ? key.spent_1m / allowed : 1;
  const share = (cost * seconds(key.window)) / key.limit / (key.gateways ?? 1); // the rates are sums, and each gateway has the limit
  return { used: allowed * share, over: refused(key) * share };
}

/** @param {Key} key */
export const keyGauge = key =>
  gauge({
    ...fill(key),
    kind: key.mode === 'shadow' ? 'shadow' : 'limited',
    mark: elapsed(key.window, key.reset_after_ms),
  });
