// Builds and updates elements. Text becomes text nodes, never markup.

export const byId = id => document.getElementById(id);

export const listPane = byId('list');
export const mainArea = byId('main');
export const messagePane = byId('message');
export const searchField = byId('q');

// Makes an element, as in element('p.soft', {title: …}, 'text', child). The attributes are optional, and a function
// among them is a listener. Children that are null or false are left out.
export function element(tag, ...children) {
  const [name, ...classes] = tag.split('.');
  const created = document.createElement(name);
  if (classes.length) created.className = classes.join(' ');
  if (children[0] && children[0].constructor === Object) {
    for (const [attribute, value] of Object.entries(children.shift())) {
      if (typeof value === 'function') created.addEventListener(attribute, value);
      else if (value !== false && value != null) created.setAttribute(attribute, value);
    }
  }
  created.append(...children.flat(Infinity).filter(child => child != null && child !== false));
  return created;
}

export const button = (text, click, kind = '') => element('button' + kind, { type: 'button', click }, text);

export const softText = (...text) => element('span.soft', ...text);

let toastTimer;

export function showToast(text) {
  byId('note').textContent = text;
  byId('note').hidden = false;
  clearTimeout(toastTimer);
  toastTimer = setTimeout(() => {
    byId('note').hidden = true;
  }, 2600);
}

// Replaces the children of `target` if the new ones differ. The focus and the scroll position stay.
export function updateChildren(target, ...children) {
  const next = element('div', children);
  const scrollTop = target.firstChild && target.scrollTop;
  const focused = target.contains(document.activeElement) && document.activeElement;
  const identify = control => control.href || control.ariaLabel || control.textContent;
  if (next.innerHTML === target.innerHTML) return;
  const sideways = [...target.children].map(child => child.scrollLeft);
  target.replaceChildren(...next.childNodes);
  // Setting the position forces a layout, so 0 is not set.
  if (scrollTop) target.scrollTop = scrollTop;
  sideways.forEach((left, i) => left && target.children[i]?.scrollTo(left, 0));
  if (focused) {
    [...target.querySelectorAll('a, button')]
      .find(control => identify(control) === identify(focused))
      ?.focus({ preventScroll: true });
  }
}

export const card = (statement, ...more) =>
  element('div.card', element('p.say', { role: 'status' }, statement), more.some(Boolean) && element('div.more', more));

export const headline = (title, ...more) => element('div.sum', element('h2', { role: 'status' }, title), more);
