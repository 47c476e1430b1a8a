// Which of a route's paths fail, and which are slow?

import { name, t, table } from './el.js';
import { ms, num } from './format.js';

/** @param {PathGroup} group */
const groupRow = group =>
  t(
    'tr',
    { key: group.name },
    t('th', name(group.name, 'key')),
    t('td.figure.rare', num(group.requests)),
    t('td.figure', { class: group.failed > 0 && 'failed' }, num(group.failed)),
    t('td.figure.rare', num(group.refused)),
    t('td.figure', group.p50_ms ? ms(group.p50_ms) : '–'),
    t('td.figure.rare', group.p99_ms ? ms(group.p99_ms) : '–'),
  );

/** Returns the row under a route's own. @type {(route: Route, isOpen: boolean) => import('./el.js').Child} */
export function pathGroups({ name: route, path_groups: groups }, isOpen) {
  if (!groups) return undefined;
  const heads = [
    t('th', 'Last 30 s'),
    t('th.figure.rare', 'Requests'),
    t('th.figure', 'Failed'),
    t('th.figure.rare', 'Rejected'),
    t('th.figure', 'Median'),
    t('th.figure.rare', 'p99'),
  ];
  const summary = t('summary', 'Most failing and slowest paths');
  const details = t('details', { open: isOpen }, summary, table('', heads, groups.map(groupRow)));
  return t('tr.paths', { key: `${route} paths` }, t('td', { colSpan: 7 }, details));
}
