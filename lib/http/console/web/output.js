// Hands data to the user, as a file or on the clipboard.

import { element, showToast } from './dom.js';
import { MINUTE } from './format.js';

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
