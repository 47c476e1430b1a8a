// Replaces the search worker of Material for MkDocs, which can't match phrases and reads "scope: cluster" as a query for a field.

/** @typedef {{location: string, title: string, text: string}} Entry A page or one of its sections. */
/** @typedef {Entry & {titleWords: string, textWords: string}} Section */
/** @typedef {Entry & {score: number, terms: object}} Result The page, or its best section, as the theme shows it. */

const MAX_RESULTS = 30;

// The types of the theme's messages.
const SETUP = 0;
const READY = 1;
const RESULT = 3;

// These pages mention nearly every term, so they rank below the pages that explain it.
const BACKGROUND = /^(?!docs\/)|^docs\/(adr\/|bench\/|(api|cli|config|metrics|features|index)\.html)/;

// These only look like plurals. Upper case keeps them apart from stems, such as that of "cores".
const ACRONYMS = new Set(['cors', 'https']);

/** @type {Map<string, Section[]>} The sections of each page. The first has the page's title and introduction. */
const pages = new Map();

/**
 * @param {string} word
 * @returns {string}
 */
function stem(word) {
  if (ACRONYMS.has(word)) return word.toUpperCase();
  return word.replace(/(?<=.{3})(ing|ies|ed|es|e|y|(?<!s)s)$/, '');
}

/**
 * Returns the stems of the text's words, each after a space, so that a substring matches from the start of a word.
 * @param {string} text
 * @returns {string}
 */
function normalize(text) {
  const words = text.toLowerCase().match(/[\p{L}\p{N}_]+/gu) ?? [];
  return words.map(word => ` ${stem(word)}`).join('');
}

/**
 * Scores a term in a section. A heading outweighs the text, and each repetition adds less.
 * @param {Section} section
 * @param {string} term
 * @returns {number}
 */
function scoreTerm(section, term) {
  const mentions = section.textWords.split(term).length - 1;
  const shareOfTitle = section.titleWords.includes(term) ? term.length / section.titleWords.length : 0;
  const titleWeight = section.titleWords.startsWith(term) ? 12 : 8;
  return Math.log2(1 + mentions) + titleWeight * Math.sqrt(shareOfTitle);
}

/**
 * Scores a query in a section, which must have all its words. The whole phrase counts far more than separate words.
 * @param {Section} section
 * @param {string} phrase
 * @returns {number}
 */
function scoreSection(section, phrase) {
  const weakestWord = Math.min(...phrase.split(/(?= )/).map(word => scoreTerm(section, word)));
  return scoreTerm(section, phrase) + weakestWord / 10;
}

/**
 * Returns each matching page, best first, after its best section unless that is the introduction.
 * @param {string} query
 * @returns {Result[][]}
 */
function search(query) {
  const phrase = normalize(query);
  if (!phrase) return [];
  const results = [];
  for (const [path, sections] of pages) {
    const scores = sections.map(section => scoreSection(section, phrase));
    scores[0] *= 1.5; // The introduction says what the page is about.
    const best = Math.max(...scores);
    if (best === 0) continue;
    const section = sections[scores.indexOf(best)];
    const total = scores.reduce((sum, score) => sum + score);
    const score = (best + Math.log1p(total)) * (BACKGROUND.test(path) ? 0.4 : 1);
    const page = { ...sections[0], location: path };
    const shown = section === sections[0] ? [page] : [section, page];
    results.push(shown.map(entry => resultOf(entry, score)));
  }
  return results.sort((a, b) => b[0].score - a[0].score).slice(0, MAX_RESULTS);
}

/**
 * The theme renders a result's title and text as HTML, so they are escaped.
 * @param {Entry} entry
 * @param {number} score
 * @returns {Result}
 */
function resultOf({ location, title, text }, score) {
  const escaped = (/** @type {string} */ plain) => plain.replaceAll('&', '&amp;').replaceAll('<', '&lt;');
  return { location, title: escaped(title), text: escaped(text), score, terms: {} };
}

/**
 * @param {string} html
 * @returns {string}
 */
function plainText(html) {
  const text = html.replace(/<[^>]*>/g, '');
  return text.replaceAll('&lt;', '<').replaceAll('&gt;', '>').replaceAll('&amp;', '&');
}

/**
 * In version 9 of the theme, entries are HTML, and a page's own entry is its introduction. In version 8, it repeats all sections.
 * @param {Entry[]} entries
 * @returns {Entry[]}
 */
function sectionsOf(entries) {
  const isHTML = entries.some(entry => entry.text.startsWith('<p>'));
  if (!isHTML) return entries.filter(entry => entry.location.includes('#'));
  return entries.map(entry => ({ ...entry, title: plainText(entry.title), text: plainText(entry.text) }));
}

/** @param {Entry[]} entries */
function load(entries) {
  for (const entry of sectionsOf(entries)) {
    const [path] = entry.location.split('#');
    const sections = pages.get(path) ?? [];
    sections.push({ ...entry, titleWords: normalize(entry.title), textWords: normalize(entry.text) });
    pages.set(path, sections);
  }
}

globalThis.onmessage = (/** @type {MessageEvent} */ { data: message }) => {
  if (message.type === SETUP) {
    load(message.data.docs);
    postMessage({ type: READY });
  } else {
    postMessage({ type: RESULT, data: { items: search(message.data) } });
  }
};
