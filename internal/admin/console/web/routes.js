// Where do requests go, under which limits, and how did each route do in the last day?

import { useData } from './api.js';
import { href, name, nothing, t, table } from './el.js';
import { ms, num, percent } from './format.js';
import { DAY, usePeriod } from './history.js';
import { h } from './lib/preact.js';
import { Listeners } from './listeners.js';
import { loaded, Problems, useFirst, useSearch } from './parts.js';
import { pathGroups } from './pathgroups.js';
import { routeWaits } from './waits.js';

const FIRST_ROWS = 60;
const POLICIES = 3; // that a row names

/** @type {(view: string, names: string[]) => import('./el.js').Child} */
const links = (view, names) => names.map((id, i) => [i > 0 && ', ', t('a', { href: href(view, id) }, name(id))]);

/** @param {Route} route */
const pattern = route =>
  [route.methods?.join(' '), `${route.hosts?.join(', ') ?? ''}${route.path ?? '/*'}`].filter(Boolean).join(' ');

/** @param {Route} route */
function latencyTarget({ latency_target_ms: target, latency_target_1m: recent }) {
  if (!target && !recent) return undefined;
  const title = target ? `Latency target ${ms(target)}` : "Plans' latency targets";
  if (!recent) return t('p.why', title);
  const share = Math.floor((100 * recent.met) / recent.requests) / 100; // A single miss must not show as 100%.
  return t('p.why', `${title}: ${percent(share)} met in the last minute`);
}

/** @param {Route} route */
function guards({ auth, guards: others }) {
  if (!auth && !others) return t('span.why', 'none on the route');
  return [auth?.join(' or '), others?.map(guard => t('p', { class: auth && 'why' }, guard))];
}

/** @param {{item: string}} props */
export function Routes({ item }) {
  const search = useSearch('Route, host, path, pool or listener', item);
  const first = useFirst(FIRST_ROWS);
  const period = usePeriod(DAY);
  const usage = useData('usage', period && `${period}&by=route`).value;
  const byRoute = new Map(usage?.rows.map(row => [row.route, row]));
  const problems = useData('status').value?.problems.filter(p => p.href === '#/routes') ?? [];
  /** @param {Route} route */
  function row(route) {
    const policies = route.policies ?? [];
    const day = byRoute.get(route.name) ?? (usage && { requests: 0, refused: 0 });
    return t(
      'tr',
      { key: route.name },
      t(
        'th',
        t('a', { href: `#/usage?${new URLSearchParams({ route: route.name })}` }, name(route.name)),
        t('p.why', name(pattern(route), 'key')),
        route.when && t('p.why', name(`if ${route.when}`, 'key')),
        latencyTarget(route),
      ),
      t('td', routeWaits(route)),
      t('td.rare', route.pools && links('pools', route.pools), route.pools && route.answers && ', ', route.answers),
      t('td.rare', guards(route)),
      t(
        'td.rare',
        policies.length ? links('limits', policies.slice(0, POLICIES)) : t('span.why', 'none'),
        policies.length > POLICIES && ` and ${policies.length - POLICIES} more`,
      ),
      t('td.num', num(day?.requests)),
      t('td.num', { class: day?.refused && 'limited' }, num(day?.refused)),
    );
  }
  const heads = [
    t('th', 'Route'),
    t('th.recent', 'Last 30 s'),
    t('th.rare', 'Destination'),
    t('th.rare', 'Guards'),
    t('th.rare', 'Policies'),
    t('th.num', 'Admitted'),
    t('th.num', 'Not admitted'),
  ];
  const content = loaded(useData('routes'), routes => {
    const found = routes.filter(route => [route.name, pattern(route), ...(route.pools ?? [])].some(search.matches));
    const isOpen = (/** @type {Route} */ route) => found.length === 1 || problems.some(p => p.title[0] === route.name);
    const [shown, more] = first(found);
    const rows = shown.flatMap(route => [row(route), pathGroups(route, isOpen(route))]);
    return [found.length ? table('routes', heads, rows) : nothing('No matching routes.'), more];
  });
  return t(
    'div.inner',
    t('h1', 'Routes'),
    t('p.why.after', 'Numbers cover all connected gateways. Admitted and Not admitted are for the last 24 hours.'),
    h(Problems, { view: 'routes' }),
    t('div.tools', search.field),
    content,
    h(Listeners, { matches: search.matches }),
  );
}
