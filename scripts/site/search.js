// Replaces the search worker of Material for MkDocs, which can't match phrases and reads "scope: cluster" as a query for a field.

/** @typedef {{location: string, title: string, text: string}} Entry A page or one of its sections. */
/** @typedef {Entry & {titleWords: string, textWords: string}} Section */
/** @typedef {Entry & {score: number, terms: object}} Result The page, or its best section, as the theme shows it. */

const MAX_RESULTS = 30;
const PHRASE_WEIGHT = 2; // Two words in a row count this many times more, on top of their own scores.

// The types of the theme's messages.
const SETUP = 0;
const READY = 1;
const RESULT = 3;

// These pages mention nearly every term, so they rank below the pages that explain it.
const BACKGROUND = /^(?!docs\/)|^docs\/(adr\/|bench\/|(api|cli|config|metrics|features|index)\.html)/;

// These only look like plurals. Upper case keeps them apart from stems, such as that of "cores".
const ACRONYMS = new Set(['cors', 'https']);

// These words only make a question. Some are rare in a manual, and would outweigh the question's subject.
const FILLERS = /\b(a|an|are|can|do|does|for|how|i|in|is|my|of|on|the|to|what|when|where|which|why|with)\b/gi;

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
 * Underscores separate words, so that a part of a name finds the name.
 * @param {string} text
 * @returns {string}
 */
function normalize(text) {
  const words = text.toLowerCase().match(/[\p{L}\p{N}]+/gu) ?? [];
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
 * Returns the query's words with shares that add up to 1. A rare word has a large share, and one that no page has is left out.
 * @param {string[]} words
 * @returns {Map<string, number>}
 */
function weigh(words) {
  const sections = [...pages.values()].flat();
  const rarities = new Map();
  for (const word of words) {
    const found = sections.filter(section => scoreTerm(section, word) > 0).length;
    if (found > 0) rarities.set(word, Math.log(1 + sections.length / found));
  }
  const total = [...rarities.values()].reduce((sum, rarity) => sum + rarity, 0);
  return new Map([...rarities].map(([word, rarity]) => [word, rarity / total]));
}

/**
 * Scores a query in a section. Words count more if they stand together as in the query, and each missing word lowers the score.
 * @param {Section} section
 * @param {Map<string, number>} shares The result of weigh.
 * @returns {number}
 */
function scoreSection(section, shares) {
  const words = [...shares];
  let score = 0;
  let coverage = 0;
  for (const [i, [word, share]] of words.entries()) {
    const alone = scoreTerm(section, word);
    score += share * alone;
    if (alone > 0) coverage += share;
    if (i === 0) continue;
    const [previous, previousShare] = words[i - 1];
    score += PHRASE_WEIGHT * (previousShare + share) * scoreTerm(section, previous + word);
  }
  return score * coverage ** 2;
}

/**
 * Returns each matching page, best first, after its best section unless that is the introduction.
 * @param {string} query
 * @returns {Result[][]}
 */
function search(query) {
  const subject = normalize(query.replace(FILLERS, '')) || normalize(query);
  const shares = weigh(subject.match(/ \S+/g) ?? []);
  const results = [];
  for (const [path, sections] of pages) {
    const scores = sections.map(section => scoreSection(section, shares));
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
