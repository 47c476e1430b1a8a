// The frame around the views: navigation, the token, and a gateway that is gone.

import { Alerts } from './alerts.js';
import { login, logout, poll, refresh, reopen, session, useData } from './api.js';
import { Changes } from './changes.js';
import { Customers } from './customers.js';
import { Changing } from './dialog.js';
import { name, t } from './el.js';
import { Explain } from './explain.js';
import { Fleet } from './fleet.js';
import { clock } from './format.js';
import { Invoices } from './invoices.js';
import { useErrorBoundary, useLayoutEffect, useState } from './lib/hooks.js';
import { h, render } from './lib/preact.js';
import { Limits } from './limits.js';
import { Now } from './now.js';
import { Overload } from './overload.js';
import { useFocus, useProblems, useSells } from './parts.js';
import { Plans } from './plans.js';
import { Pools } from './pools.js';
import { Routes } from './routes.js';
import { Search } from './search.js';
import { Switches } from './switches.js';
import { Usage } from './usage.js';

/**
 * @type {{id: string, title: string, View: import('preact').FunctionComponent<{item: string, query:
 *   URLSearchParams}>}[]}
 */
const VIEWS = Object.entries({
  Now,
  Limits,
  Routes,
  Pools,
  Overload,
  Alerts,
  Changes,
  Fleet,
  Explain,
  Usage,
  Switches,
  Customers,
  Plans,
  Invoices,
}).map(([id, View]) => ({
  id: id.toLowerCase(),
  title: View === Switches ? 'Feature flags' : id,
  View,
}));

const BILLING = ['customers', 'plans', 'invoices'];

/** Reads #/VIEW/ITEM?QUERY. */
function place() {
  const [, id, item = '', query = ''] = location.hash.match(/^#\/(\w+)\/?([^?]*)(.*)/) ?? [];
  // Unlike decodeURIComponent, URLSearchParams accepts a stray percent sign.
  return {
    view: VIEWS.find(v => v.id === id) ?? VIEWS[0],
    item: new URLSearchParams(`=${item}`).get('') ?? '',
    query: new URLSearchParams(query),
  };
}

function Shell() {
  const { value: status, error } = useData('status');
  const { view, item, query } = place();
  const ready = session.at > 0 && !session.denied;
  const stale = ready && session.failures > 0;
  const retry = t('button', { onClick: refresh }, 'Retry now');
  document.title =
    (session.failures ? '✕ ' : status?.level === 2 ? '● ' : '') +
    [view.title, status?.node, 'weir'].filter(Boolean).join(' – ');

  function content() {
    if (ready) return h(Contained, { key: view.id + query, item, query, view });
    if (session.denied) return h(Login, {});
    if (session.failures)
      return t(
        'div.inner.narrow',
        t('h1', error),
        t('p', 'Check ', t('code', 'weir status'), ' and the gateway’s log. This page retries automatically.'),
        t('p', retry, session.token && [' ', t('button', { onClick: logout }, 'Sign out')]),
      );
    return t('p.inner.why.waiting', { role: 'status' }, 'Connecting to the gateway…');
  }
  const pause = t(
    'button.live',
    { onClick: togglePause },
    t('span.clock', { class: stale && 'old' }, clock(session.at)),
    session.paused ? 'Resume' : 'Pause',
  );
  return [
    t('button.skip', { onClick: () => document.querySelector('main')?.focus() }, 'Skip to content'),
    t(
      'header.top',
      t(
        'div.inner',
        t('span.brand', 'weir'),
        ready && status && [t('span.node', name(status.node)), h(Search, {}), pause],
      ),
      ready && h(Navigation, { current: view.id }),
    ),
    stale &&
      t(
        'div.gone',
        { role: 'alert' },
        t('div.inner', t('p', t('strong', error), ` Showing data from ${clock(session.at)}.`), retry),
      ),
    ready && h(Restriction, {}),
    t('main', { tabIndex: -1, class: stale && 'old' }, content()),
    ready && h(Changing, {}),
  ];
}

/** Explains why a local user sees no buttons on a gateway without tokens. */
function Restriction() {
  const restriction = useData('whoami').value?.restriction;
  if (!restriction) return null;
  return t('p.inner.why.restriction', { role: 'status' }, `The console is read-only. ${restriction}`);
}

/** The pages about billing stand under More until the gateway sells something. @param {{current: string}} props */
function Navigation({ current }) {
  const problems = useProblems();
  const firing = useData('alerts').value?.alerts.filter(a => !a.silenced_by) ?? [];
  const sells = useSells();
  const [unfolded, setUnfolded] = useState(false);
  const showsBilling = sells || unfolded || BILLING.includes(current);
  useLayoutEffect(() => {
    document.querySelector('nav [aria-current=page]')?.scrollIntoView({ block: 'nearest', inline: 'center' });
  }, [current]);
  useLayoutEffect(() => {
    if (unfolded) /** @type {HTMLElement | null} */ (document.querySelector('nav [href="#/customers"]'))?.focus();
  }, [unfolded]);

  const links = VIEWS.filter(({ id }) => showsBilling || !BILLING.includes(id)).map(({ id, title }) => {
    const levels =
      id === 'alerts'
        ? firing.map(a => (a.severity === 'critical' ? 2 : 1))
        : problems.filter(p => p.href.startsWith(`#/${id}`)).map(p => p.level);
    const badge =
      levels.length > 0 && t(`span.badge.level${Math.max(...levels)}`, levels.length, t('span.unseen', ' to review'));
    const onClick = () => location.hash === `#/${id}` && reopen(); // the address stays, so no hashchange follows
    return t('a', { href: `#/${id}`, 'aria-current': id === current && 'page', onClick }, title, badge);
  });
  return t(
    'nav.inner',
    links,
    !showsBilling && t('button.quiet.unfold', { onClick: () => setUnfolded(true), 'aria-expanded': false }, 'More'),
    session.token && t('button.quiet', { onClick: logout }, 'Sign out'),
  );
}

/**
 * Shows a view, or the error that it has thrown. The navigation and the other views keep working.
 * @param {ReturnType<typeof place>} props
 */
function Contained({ view, item, query }) {
  const [error, retry] = useErrorBoundary(thrown => reportError(thrown));
  useLayoutEffect(() => retry, [item]);
  if (!error) return h(view.View, { item, query });
  return t(
    'div.inner.narrow.broken',
    { role: 'alert' },
    t('h1', `The ${view.title} page could not be shown`),
    t('p', 'This is a bug in the console. The gateway and the other pages are not affected.'),
    t('p', t('code', String(error))),
    t('p', t('button', { onClick: retry }, 'Try again')),
  );
}

function togglePause() {
  session.paused = !session.paused;
  session.onChange();
}

function Login() {
  const [token, setToken] = useState('');
  /** @param {Event} e */
  function onSubmit(e) {
    e.preventDefault();
    login(token.trim());
  }
  return t(
    'form.inner.narrow',
    { onSubmit },
    t('h1', 'Sign in to this gateway'),
    t(
      'p',
      'Enter a viewer or admin token from ',
      t('code', 'admin.tokens'),
      '. You stay signed in until you sign out or close this tab.',
    ),
    session.token && t('p.fault', { role: 'alert' }, session.forbidden || 'That token is not valid.'),
    t(
      'label',
      t('span', 'Admin token'),
      t('input', { ref: useFocus(true), type: 'password', required: true, onInput: e => setToken(e.target.value) }),
    ),
    t('button.do', 'Sign in'),
  );
}

/** The longest wait for a pressed button's release, which a menu or another window may swallow. */
const PRESS_MS = 1000;

let frame = 0;
let pressedUntil = 0;
const draw = () => render(h(Shell, {}), document.body);
session.onChange = () => {
  cancelAnimationFrame(frame);
  // A button that moves between press and release gets no click.
  frame = requestAnimationFrame(() => (Date.now() < pressedUntil ? session.onChange() : draw()));
};
addEventListener('pointerdown', () => {
  pressedUntil = Date.now() + PRESS_MS;
});
for (const release of ['pointerup', 'pointercancel'])
  addEventListener(release, () => {
    pressedUntil = 0;
  });
addEventListener('hashchange', () => {
  if (place().view.id !== 'limits' || !place().item) scrollTo(0, 0); // a policy opens beside its list
  draw();
  reopen();
});
document.body.replaceChildren();
draw();
setInterval(poll, 1000);
