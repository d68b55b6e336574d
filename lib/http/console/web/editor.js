// Lays out JSON for an editor, and takes the layout away again. Only the space between tokens changes, so every digit,
// escape and repeated name stays.

import { tokenizeJson } from './values.js';

const oneLine = text => text.replace(/,\n */g, ', ').replace(/\n */g, '');

// Gives JSON a line for each member. A short list or object within it stays on one line. Other text stays as it is.
export function formatJson(text) {
  const next = token => '\n' + '  '.repeat(token.depth);
  const spaced = token =>
    /^[{[,]$/.test(token.text)
      ? token.text + next(token)
      : /^[}\]]$/.test(token.text)
        ? next(token) + token.text
        : token.text === ':'
          ? ': '
          : token.text;
  return (
    tokenizeJson(text)
      ?.map(spaced)
      .join('')
      .replace(/\[\n[^[\]{}]{0,200}\n *\]/g, oneLine)
      .replace(/(?<= )\{\n[^{}]{0,200}\n *\}/g, oneLine) ?? text
  );
}

// Returns the edited JSON with the spaces of the original. New members get its usual space behind commas and colons.
function withSpacesOf(original, edited) {
  const [old, now] = [tokenizeJson(original), tokenizeJson(edited)];
  if (!old || !now) return edited;
  const gapBefore = i => original.slice(i && old[i - 1].at + old[i - 1].text.length, old[i]?.at);
  const usualGap = sign => {
    const i = old.findIndex(token => token.text === sign);
    return i < 0 ? '' : gapBefore(i + 1);
  };
  const usual = new Map([',', ':'].map(sign => [sign, usualGap(sign)]));
  const shift = old.length - now.length;
  const head = shift ? now.findIndex((token, i) => token.text !== old[i]?.text) : now.length;
  const tail = now.findLastIndex((token, i) => token.text !== old[i + shift]?.text) + 1;
  const gap = i => (!i || i < head ? gapBefore(i) : i > tail ? gapBefore(i + shift) : usual.get(now[i - 1].text) || '');
  return now.map((token, i) => gap(i) + token.text).join('') + gapBefore(old.length);
}

// Prepares stored text for a text area. Returns {shown, stored}, where stored(edited) gives the text to store.
// Returns null if a text area would change the line ends beyond repair.
export function editableText(text) {
  const json = tokenizeJson(text);
  if (json && !/[\r\n]/.test(text.trim())) {
    return { shown: formatJson(text), stored: edited => withSpacesOf(text, edited) };
  }
  if (!text.includes('\r')) return { shown: text, stored: edited => edited };
  if (/\r(?!\n)|(?<!\r)\n/.test(text)) return null;
  return { shown: text.replaceAll('\r\n', '\n'), stored: edited => edited.replaceAll('\n', '\r\n') };
}
