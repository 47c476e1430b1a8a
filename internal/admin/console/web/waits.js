// How long do served clients wait, where does the time go, and who sent the 429s?

import { t } from './el.js';
import { ms, num, percent } from './format.js';

/** Names the parts that take a tenth of the time or more, the longest first. @param {Recent} recent */
function timeSpent(recent) {
  const parts = Object.entries({
    server: recent.server_ms,
    queue: recent.queue_ms,
    limits: recent.limits_ms,
    authentication: recent.auth_ms,
  });
  const total = parts.reduce((sum, [, time]) => sum + time, 0);
  return parts
    .filter(([, time]) => time > total / 10)
    .sort((a, b) => b[1] - a[1])
    .map(([part, time]) => `${part} ${percent(time / total)}`)
    .join(', ');
}

/** @param {Recent} recent */
const unserved = recent =>
  [
    recent.failed && t('span.failed', `${num(recent.failed)} failed`),
    recent.shed && t('span.noroom', `${num(recent.shed)} shed`),
    recent.unanswered &&
      t('span.failed', `${num(recent.unanswered)} of ${num(recent.requests)} abandoned after a long wait`),
    recent.abandoned > recent.unanswered && `${num(recent.abandoned - recent.unanswered)} cancelled by clients`,
    recent.gateway_429 && `${num(recent.gateway_429)} limited by weir`,
    recent.endpoint_429 && `${num(recent.endpoint_429)} got 429 from the application`,
  ].filter(Boolean);

/** @param {Recent} recent */
const percentiles = recent => `median ${ms(recent.p50_ms)}, p99\u00a0${ms(recent.p99_ms)}`;

/** Fills a route's cell. @param {Route} route */
export function routeWaits({ recent, pools }) {
  if (!recent) return t('span.why', '–');
  return [
    recent.p50_ms > 0 && [percentiles(recent), pools && t('p.why', `time: ${timeSpent(recent)}`)],
    unserved(recent).map(text => t('p.why', text)),
  ];
}

/** @param {Pool} pool */
export function poolWaits({ recent }) {
  if (!recent) return undefined;
  const timed = recent.p50_ms > 0 ? [`${percentiles(recent)} (time: ${timeSpent(recent)})`] : [];
  return t(
    'p.why.waits',
    'Last 30 s: ',
    [...timed, ...unserved(recent)].map((part, i) => [i > 0 && '; ', part]),
    '.',
  );
}
