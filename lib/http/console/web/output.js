// Hands data to the user, as a file or on the clipboard.

import { element, showToast } from './dom.js';
import { MINUTE } from './format.js';

// A spreadsheet would run a text that begins like a formula. Plain numbers are safe.
const looksLikeFormula = cell => /^\s*[=+@-]|^[\t\r]/.test(cell) && !/^-\d+(\.\d+)?(e[+-]?\d+)?$/i.test(cell);

const csvCell = cell => `"${(looksLikeFormula(cell) ? "'" + cell : String(cell)).replaceAll('"', '""')}"`;

// Null has no quotes, so it differs from an empty text.
export const csvLine = cells => cells.map(cell => (cell === null ? '' : csvCell(cell))).join() + '\r\n';

export function saveFile(parts, download) {
  const href = URL.createObjectURL(new Blob(parts));
  element('a', { href, download }).click();
  setTimeout(() => URL.revokeObjectURL(href), MINUTE);
}

export async function copyToClipboard(text, what) {
  const copyBySelection = () => {
    // without HTTPS there is no other way
    const area = (document.querySelector('dialog[open]') || document.body).appendChild(element('textarea', text));
    area.select();
    document.execCommand('copy');
    area.remove();
  };
  await (navigator.clipboard ? navigator.clipboard.writeText(text).catch(copyBySelection) : copyBySelection());
  showToast(`Copied: ${what}`);
}
