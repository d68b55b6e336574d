// The notices of paused views, the warnings that the node has given for changes, and the outcomes of closed dialogs.

import { address } from './address.js';
import { nodeInfo } from './api.js';
import { button, byId, element, updateChildren } from './dom.js';
import { asSentence } from './format.js';
import { actionButton, needing } from './loader.js';
import { displayText } from './values.js';

// Returns the advice for a paused view, followed by the verbs of its buttons.
function remedyFor(why) {
  if (/Drop the view/.test(why)) return ['It cannot go on.', 'Drop'];
  if (/^a user asked/.test(why)) return ['It writes no rows until it is resumed.', 'Resume'];
  if (/window|offset/.test(why)) {
    return [
      'It writes no rows meanwhile. Mend the cause and resume it, or skip the part that fails.',
      'Resume',
      'Skip',
    ];
  }
  return ['It writes no rows meanwhile. Mend the cause, then resume it.', 'Resume'];
}

export function pauseNotice({ topic, reason: why }) {
  const [remedy, ...verbs] = remedyFor(why);
  return element(
    'div.notice',
    element(
      'p',
      element('b', `View ${topic} is paused: `),
      displayText(why.replace(/\.?$/, '.')),
      element('br'),
      remedy,
    ),
    element(
      'span.end',
      verbs.map(verb =>
        needing(
          verb === 'Drop' ? 'DELETE' : 'ALTER_CONFIGS',
          { topic },
          actionButton(verb, 'topic_actions', module => module.changeView(topic, verb)),
        ),
      ),
    ),
  );
}

// The notice of the view on the screen, or else of the first one, and a link to all.
function pauseNotices() {
  const { paused } = nodeInfo;
  return (
    address.view !== 'node' &&
    paused.length > 0 && [
      pauseNotice(paused.find(view => view.topic === (address.topic || address.args[0])) || paused[0]),
      paused.length > 1 && element('a.notice', { href: '#node' }, `See all ${paused.length} paused views`),
    ]
  );
}

// A warning stays until the user dismisses it.
const warnings = new Set();

function warningNotice(text) {
  const dismiss = () => {
    warnings.delete(text);
    drawNotices();
  };
  return element(
    'div.notice',
    element('p', displayText(asSentence(text))),
    element('span.end', button('Dismiss', dismiss)),
  );
}

export const drawNotices = () => updateChildren(byId('notices'), [...warnings].map(warningNotice), pauseNotices());

// Shows a notice, and returns the function that removes it.
export function addNotice(text) {
  warnings.add(text);
  drawNotices();
  return () => warnings.delete(text) && drawNotices();
}

// The header has plain text. The route for SQL writes a list of JSON strings there, in UTF-8.
export function headerWarnings(response) {
  const header = response.headers.get('Chronik-Warning');
  if (header?.[0] !== '"') return header ? [header] : [];
  try {
    return JSON.parse(`[${new TextDecoder().decode(Uint8Array.from(header, byte => byte.charCodeAt(0)))}]`);
  } catch {
    return [header];
  }
}

// Shows the warnings in a response's header and JSON. Returns the response, still unread.
export async function showWarningsOf(response) {
  const body = /json/.test(response.headers.get('Content-Type'))
    ? await response
        .clone()
        .json()
        .catch(() => null)
    : null;
  [body?.warning, body?.warnings ?? headerWarnings(response)].flat().filter(Boolean).forEach(addNotice);
  return response;
}
