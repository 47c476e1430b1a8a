// Who sends wrong API keys, tokens or passwords?

import { useData } from './api.js';
import { advice } from './busiest.js';
import { act } from './dialog.js';
import { keyName, t } from './el.js';
import { perSecond } from './format.js';
import { refused } from './gauge.js';
import { block } from './keyactions.js';
import { heading } from './parts.js';

const ROWS = 10;

/** @param {Key} key */
const failures = key => refused(key) + (key.rate_1m?.allowed ?? 0);

/** Offers to block the address, unless only its hash is known. @param {Key} key */
export const blockSuspect = ({ key }) => !key.startsWith('#') && act(block('ip', key));

/** Lists the addresses that have failed in the last minute, or nothing. */
export function Suspects() {
  const found = useData('keys', `fleet=true&policy=auth.failures&limit=${ROWS}`).value ?? [];
  const rows = found.map(k =>
    t(
      'li',
      { key: k.key },
      t(
        'div.line',
        t('span.grow', keyName(k.key)),
        t('strong.num', { class: refused(k) > 0 && 'limited' }, perSecond(failures(k))),
      ),
      advice(k, blockSuspect(k)),
    ),
  );
  return rows.length > 0 ? t('section', heading('Invalid credentials'), t('ul.keys.suspects', rows)) : null;
}
