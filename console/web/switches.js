// Which features are on, and for whom?

import { useData } from './api.js';
import { act } from './dialog.js';
import { name, nothing, path, t } from './el.js';
import { percent, sentence } from './format.js';
import { loaded } from './parts.js';

/** @import { Action } from './dialog.js' */

export function Switches() {
  const none = nothing(
    'No switches.',
    'A switch tells your application which features are on for a request. Add one with ',
    t('code', 'weir switches set'),
    '.',
  );
  const content = loaded(useData('switches'), all => (all.length ? t('ul.keys.switches', all.map(row)) : none));
  return t('div.inner.reading', t('div.title', t('h1', 'Switches')), content);
}

/** @param {Switch} s */
const isOn = s => s.state === 'on' || s.state === 'true';

/** @param {Switch} s */
function row(s) {
  const whom = s.by ? `a share of ${s.share} by ${s.by}` : 'all requests';
  const terms = [
    `${isOn(s) ? 'On' : 'Off. When on, it is'} for ${whom}, on ${s.routes?.join(', ') || 'all routes'}.`,
    typeof s.off_above === 'number' && ` Load of ${percent(s.off_above)} turns it off.`,
    s.source === 'file' ? ' Set in the file.' : ' Set in the control store.',
  ];
  return t(
    'li',
    { key: s.name },
    t(
      'div.line',
      t('span.grow', t('strong', name(s.name)), t('span.tag', isOn(s) ? 'on' : 'off')),
      s.by && act(share(s)),
      act(toggle(s)),
    ),
    s.misfit ? t('p.failed', 'This gateway rejects the stored switch.') : t('p.why', terms),
    isOn(s) && /\bload\b/.test(s.why) && t('p.noroom', sentence(s.why)),
  );
}

/** @param {Switch} s */
const replacesFile = s =>
  s.source === 'file' && ' A stored switch then replaces that of the file, until you undo this.';

/** @type {(s: Switch) => Action} */
const toggle = s => {
  const state = isOn(s) ? 'off' : 'on';
  return {
    label: `Turn ${state}`,
    title: `Turn ${s.name} ${state}`,
    stake: ['Your application sees this with the next request.', replacesFile(s)],
    request: () => ['PATCH', path`switches/${s.name}`, { state }],
    done: `${s.name} is ${state}.`,
  };
};

/** @type {(s: Switch) => Action} */
const share = s => ({
  label: 'Change share',
  title: `Change the share of ${s.name}`,
  stake: ['A larger share keeps those who have it on.', replacesFile(s)],
  fields: [{ name: 'share', label: 'Share, in percent', value: parseFloat(s.share), required: true }],
  request: values => ['PATCH', path`switches/${s.name}`, { share: values.share.trim().replace(/\s*%?$/, '%') }],
  done: `${s.name} has its new share.`,
});
