// What is unusual, drawn against what is usual.

import { useData, useItem } from './api.js';
import { act } from './dialog.js';
import { href, name, nothing, path, t, table } from './el.js';
import { dateTime, ms, num, sentence, span, when } from './format.js';
import { blockPart, customerOf, partsOf } from './keyactions.js';
import { useState } from './lib/hooks.js';
import { h } from './lib/preact.js';
import { loaded, useFocus } from './parts.js';
import { Strips } from './strips.js';

const HOUR = 3600e3;

/** @type {Record<string, string>} */
const KINDS = { requests: 'served', refusals: 'limited', errors: 'failed', latency: 'plain' };

/** The summary has times, which are not in the reader's zone. @param {AnomalySummary} a */
const title = a => sentence(a.title).slice(0, -1);

/** @param {AnomalySummary} a */
const period = a =>
  a.ended ? ['From ', when(a.began, false), ' to ', when(a.ended, false)] : ['Since ', when(a.began, false)];

/** @param {AnomalySummary} a */
const status = a => t('span.tag', a.status === 'wrong' ? 'false alarm' : a.status);

export function Anomalies() {
  return loaded(
    useData('anomalies', 'status=all&limit=20'),
    ({ enabled, anomalies, series, series_learning: learning }) => {
      const rows = anomalies.map(a =>
        t(
          'li',
          { key: a.id },
          t('p.summary', t('a', { href: href('alerts', a.id) }, title(a))),
          t('p.why', period(a), status(a)),
        ),
      );
      if (rows.length) return t('ul.keys.anomalies', rows);
      if (!enabled) return nothing('Analytics is disabled.');
      return nothing(
        'No anomalies detected.',
        learning > 0 || !series
          ? 'Detection starts once a series has two days of data.'
          : `Monitoring ${num(series)} series.`,
      );
    },
  );
}

/** @param {{id: string}} props */
export function Anomaly({ id }) {
  return [
    t('a.link', { href: '#/alerts' }, 'All alerts'),
    loaded(useItem('anomalies', id), anomaly => h(Detail, { anomaly })),
  ];
}

/** @param {{anomaly: AnomalyChart}} props */
function Detail({ anomaly: a }) {
  const [chosen, choose] = useState(0);
  const by = useData('config').value?.usage.by ?? [];
  const blocking = blockPart(partsOf(by, a.tenant ?? ''));
  const customer = customerOf(by, a.tenant);
  const shown = Math.min(chosen, a.findings.length - 1);
  const finding = a.findings[shown];
  const rows = a.findings.map((f, i) => {
    const format = formatOf(f);
    return t(
      'tr',
      { class: i === shown && 'here' },
      t('th', t('button.quiet', { 'aria-pressed': i === shown, onClick: () => choose(i) }, `${f.kind} `, name(f.name))),
      t('td.rare', f.metric),
      t('td.num', t('strong', format(f.value))),
      t('td.num', format(f.usual)),
      t('td.num.rare', `${format(f.low)} to ${format(f.high)}`),
    );
  });
  const heads = [
    t('th', 'Series'),
    t('th.rare', 'Metric'),
    t('th.num', 'Observed'),
    t('th.num', 'Usual'),
    t('th.num.rare', 'Usual range'),
  ];
  return t(
    'div.anomaly',
    t(
      'div.title',
      t('h1', { ref: useFocus(true), tabIndex: -1 }, title(a), status(a)),
      blocking && act(blocking, ''),
      act(mark(a), ''),
    ),
    t(
      'p.lead',
      period(a),
      '.',
      a.event && [' This is part of the planned event ', name(a.event), '.'],
      customer && [' ', t('a', { href: href('customers', customer) }, 'View customer'), '.'],
    ),
    t(
      'h2',
      `${sentence(finding.metric).slice(0, -1)} for ${finding.kind} `,
      name(finding.name),
      t('span.per', ` in ${span(a.interval_seconds * 1000)} intervals`),
    ),
    chart(finding, a.series[shown], a.began),
    t(
      'p.why.after',
      'The solid line shows each hour’s most unusual interval. The gray band is the usual range, and the dashed line is the usual value.',
    ),
    t('h2', 'Affected series'),
    table('findings', heads, rows),
  );
}

/** @param {Finding} finding */
const formatOf = finding => (finding.metric === 'latency' ? ms : num);

/** @type {(finding: Finding, points: AnomalyPoint[], began: string) => import('./el.js').Child} */
const chart = (finding, points, began) => {
  if (points.length < 2) return nothing('Data for this period is no longer available.');
  const byHour = new Map(points.map(p => [Date.parse(p.hour), p]));
  const first = Math.min(...byHour.keys());
  const until = Math.max(...byHour.keys()) + 2 * HOUR; // so that the latest hour is clear of the edge
  const hours = Array.from({ length: (until - first) / HOUR + 1 }, (_, i) => byHour.get(first + i * HOUR));
  const values = hours.map(p => p?.value ?? null);
  const signal = {
    label: 'Observed',
    kind: KINDS[finding.metric],
    values,
    usual: hours.map(p => p?.usual),
    overall: finding.value,
    format: formatOf(finding),
  };
  return h(Strips, {
    signals: [signal],
    stepMs: HOUR,
    until,
    label: dateTime,
    row: 240,
    marks: [{ time: began, text: 'started', bad: false }],
  });
};

/** @type {(a: AnomalySummary) => import('./dialog.js').Action} */
const mark = a => {
  const url = path`anomalies/${a.id}/wrong`;
  if (a.status === 'wrong') {
    const stake = 'Detection will return to normal sensitivity for the affected series.';
    return {
      label: 'Mark as real',
      title: 'Mark this anomaly as real',
      stake,
      request: () => ['DELETE', url],
      done: 'Anomaly marked as real.',
    };
  }
  const stake =
    'This resolves the alert. For the next 90 days, the affected series must deviate 1.5 times as much to trigger another one.';
  return {
    label: 'Mark as false alarm',
    title: 'Mark this anomaly as a false alarm',
    stake,
    request: () => ['PUT', url],
    done: 'Anomaly marked as a false alarm.',
  };
};
