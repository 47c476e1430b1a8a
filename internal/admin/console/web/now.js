// Is anything wrong, why, and since when?

import { useCurrencies, useData } from './api.js';
import { advice } from './busiest.js';
import { LatestChanges, useChanges } from './changes.js';
import { href, keyName, name, nothing, prose, t, table } from './el.js';
import { age, count, ms, num, percent, perSecond, sentence, when, worth } from './format.js';
import { elapsed, gauge, keyGauge, refused } from './gauge.js';
import { KeyActions, keyHref } from './keyactions.js';
import { h } from './lib/preact.js';
import { heading, loaded, problemLink, problemRow, useOrder } from './parts.js';
import { errorCell, errorShare, isDown, isWell, requestRate, useRankedPools } from './pools.js';
import { Strips } from './strips.js';
import { blockSuspect } from './suspects.js';

const PROBLEM_ROWS = 5;

export const Now = () => [
  h(Headline, {}),
  t(
    'div.inner.two.now',
    h(Traffic, {}),
    t('section', t('h2', 'Currently limited'), h(Limited, {})),
    t('section', t('h2', 'Pools', t('span.per', ' over the last minute')), h(PoolList, {})),
    t('section.tall', t('h2', 'Quota forecast'), h(Quotas, {})),
    t('section', t('h2', 'Recent changes'), h(LatestChanges, {})),
  ),
];

/** @param {{served: Series, abandoned: Series}} history */
function describeTraffic({ served, abandoned }) {
  if (![...served, ...abandoned].some(Boolean)) return 'No recent requests. Traffic appears here within seconds.';
  const serving = `Serving ${count(served.at(-1) ?? 0, 'request')} per second.`;
  return abandoned.at(-1) ? `${serving} Clients abandon ${num(abandoned.at(-1))} per second.` : serving;
}

function Headline() {
  const history = useData('history').value;
  const calm = history && describeTraffic(history);
  return loaded(useData('status'), status => {
    const { level, headline, unreachable } = status;
    const problems = status.grouped ?? status.problems;
    const worst = level ? problems[0] : undefined; // routine notices make no headline
    const rest = problems.slice(worst ? 1 : 0);
    const folded = rest.slice(PROBLEM_ROWS);
    return t(
      `section.state.level${level}`,
      t(
        'div.inner',
        t('h1', worst ? problemLink(worst) : headline),
        t(
          'p.why',
          worst
            ? [prose(worst.why), worst.since && [' Started ', when(worst.since), ` (${age(worst.since)} ago).`]]
            : calm,
        ),
        rest.length > 0 && t('ul.problems', rest.slice(0, PROBLEM_ROWS).map(problemRow)),
        folded.length > 0 &&
          t('details', t('summary', `${folded.length} more`), t('ul.problems', folded.map(problemRow))),
        !!unreachable?.length &&
          t('p.why.after', `These numbers exclude ${unreachable.join(', ')}, which did not respond.`),
      ),
    );
  });
}

function Traffic() {
  const reading = useData('history');
  const marks = (useChanges('config').value ?? []).map(c => ({
    time: c.time,
    bad: c.result !== 'done',
    text: c.result === 'done' ? c.action : `${c.action} failed`,
  }));
  for (const pool of useData('pools').value ?? []) {
    const out = pool.endpoints
      .filter(isDown)
      .map(e => e.failing_since ?? e.since)
      .sort();
    if (out.length) marks.push({ time: out[0], bad: true, text: `${pool.name}: ${out.length} down` });
  }
  marks.sort((a, b) => Date.parse(b.time) - Date.parse(a.time));
  return t(
    'section',
    loaded(reading, history => {
      // After a start, the axis grows minute by minute.
      const perMinute = 60 / history.step_s;
      const minutes = Math.max(1, Math.ceil(history.served.length / perMinute));
      const unknown = Array(minutes * perMinute - history.served.length).fill(null);
      const signals = [
        { label: 'Served', kind: 'served', values: unknown.concat(history.served), format: perSecond },
        { label: 'Limited (429)', kind: 'limited', values: unknown.concat(history.limited), format: perSecond },
        { label: 'Shed (503)', kind: 'noroom', values: unknown.concat(history.no_room), format: perSecond },
        { label: 'Refused (other)', kind: 'plain', values: unknown.concat(history.refused), format: perSecond },
        { label: 'Failed', kind: 'failed', values: unknown.concat(history.failed), format: perSecond },
        { label: 'Abandoned', kind: 'failed', values: unknown.concat(history.abandoned), format: perSecond },
        { label: 'p99 latency', kind: 'plain', values: unknown.concat(history.p99_ms), format: ms },
      ];
      const flat = signals.slice(1, -1).filter(s => !s.values.some(Boolean));
      return [
        heading(
          [
            `Last ${minutes > 1 ? `${minutes} minutes` : 'minute'}`,
            t('span.per', ` on ${count(history.nodes?.length ?? 1, 'gateway')}`),
          ],
          t('a.link', { href: '#/usage' }, 'Last 31 days'),
        ),
        h(Strips, {
          signals: signals.filter(s => !flat.includes(s)),
          stepMs: history.step_s * 1000,
          until: Date.parse(history.until),
          marks: marks.slice(0, 8),
        }),
        flat.length > 0 && t('p.why.flat', t('strong', '0/s'), ` all this time: ${flat.map(s => s.label).join(', ')}`),
      ];
    }),
  );
}

function PoolList() {
  const rows = useRankedPools('.now table', ['pools', 'overload'])
    .slice(0, 6)
    .map(pool =>
      t(
        'tr',
        { key: pool.name },
        t('th', t('a', { href: pool.problem?.href ?? href('pools', pool.name) }, name(pool.name))),
        t(`td.level${pool.level}`, pool.problem?.title[1]),
        t('td.num.rare', num(requestRate(...pool.endpoints))),
        errorCell(errorShare(...pool.endpoints)),
        t('td.num', `${pool.endpoints.filter(isWell).length} of ${pool.endpoints.length}`),
      ),
    );
  const heads = [
    t('th', 'Pool'),
    t('th.wide', t('span.unseen', 'Problem')),
    t('th.num.rare', 'Requests/s'),
    t('th.num', 'Errors'),
    t('th.num', 'Healthy'),
  ];
  return loaded(useData('pools'), () => (rows.length ? table('', heads, rows) : nothing('No pools.')));
}

/** A key has one row, whichever policies and gateways refuse it. */
function Limited() {
  const policies = useData('policies').value;
  const reading = useData('keys', 'fleet=true&sort=refused&limit=50');
  const policyOf = (/** @type {Key} */ k) => policies?.find(p => p.name === k.policy);
  const over = (reading.value ?? [])
    .filter(k => k.limited_since || k.used_up)
    .sort((a, b) => a.mode.localeCompare(b.mode));
  const groups = [...Map.groupBy(over, k => `${policyOf(k)?.dimensions} ${k.key || k.policy}`)].map(
    ([id, keys], rank) => ({ name: id, keys, rank }),
  );
  const rows = useOrder(groups, '.now .over', (a, b) => a.rank - b.rank).map(({ name: id, keys }) => {
    const [k] = keys;
    const policy = policyOf(k);
    const rate = keys.reduce((sum, other) => sum + (other.mode === k.mode ? refused(other) : 0), 0);
    return t(
      'li',
      { key: id },
      t(
        'div.line',
        t('a.grow', { href: k.wrong_credentials ? '#/limits' : keyHref(policies, k) }, keyName(k.key)),
        t('span.by', 'by ', name(keys.map(other => other.policy).join(', '))),
        t('strong.num', { class: k.mode !== 'shadow' && 'limited' }, perSecond(rate)),
      ),
      keyGauge(k),
      advice(k, k.wrong_credentials ? blockSuspect(k) : policy && h(KeyActions, { policy, value: k.key })),
    );
  });
  return loaded(reading, () =>
    rows.length ? t('ul.keys.over', rows.slice(0, 4)) : nothing('No keys are being limited.'),
  );
}

function Quotas() {
  const policies = useData('policies').value;
  const currencyOf = useCurrencies();
  const end = (/** @type {Quota} */ q) => (q.exhausted ? 0 : q.runs_out ? Date.parse(q.runs_out) : Number.MAX_VALUE);
  /** @param {Quota} q */
  const row = q =>
    t(
      'li',
      t(
        'div.line',
        t('a.grow', { href: keyHref(policies, q) }, keyName(q.key)),
        t('span.by', `${percent(q.used / q.limit)} of ${worth(q.limit, currencyOf(q.policy), num)}`),
      ),
      gauge({
        used: q.used / q.limit,
        full: q.exhausted,
        mark: elapsed(policies?.find(p => p.name === q.policy)?.window, Date.parse(q.resets ?? '') - Date.now()),
      }),
      t('p.why', { class: (q.exhausted || q.runs_out) && 'limited' }, sentence(q.outlook || q.summary)),
    );
  return loaded(useData('forecast'), ({ quotas }) => {
    const soonest = quotas.toSorted((a, b) => end(a) - end(b));
    const byKey = Map.groupBy(soonest, q => `${q.policy} ${q.key}`); // with scope: local, each gateway has a forecast
    const first = [...byKey.values()].slice(0, 3).map(([q]) => q);
    return first.length ? t('ul.keys.quotas', first.map(row)) : nothing('No quotas are in use.');
  });
}
