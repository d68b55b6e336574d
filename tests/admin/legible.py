"""JavaScript that finds weak contrast, controls without a name, small touch targets, and a page that is wider than the screen."""

CONTRAST = """(() => {
  const rgb = c => c.match(/[\\d.]+/g).map(Number), light = c => { const [r, g, b] = rgb(c).map(v => (v /= 255) <= .04045 ? v / 12.92 : ((v + .055) / 1.055) ** 2.4); return .2126 * r + .7152 * g + .0722 * b; };
  const back = e => { for (; e; e = e.parentElement) { const c = getComputedStyle(e).backgroundColor; if ((rgb(c)[3] ?? 1) > 0) return c; } return 'rgb(255,255,255)'; };
  const bad = new Set(), walk = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  while (walk.nextNode()) {
    const e = walk.currentNode.parentElement;
    if (!walk.currentNode.data.trim() || !e.checkVisibility() || !e.getClientRects().length || e.tagName === 'SCRIPT') continue;
    const a = light(getComputedStyle(e).color), b = light(back(e)), ratio = (Math.max(a, b) + .05) / (Math.min(a, b) + .05);
    if (ratio < 4.5) bad.add(e.tagName + '.' + e.className + ' ' + ratio.toFixed(2) + ' ' + walk.currentNode.data.trim().slice(0, 20));
  }
  return [...bad];
})()"""
NAMELESS = """[...document.querySelectorAll('button, a, input, [role=img]')].filter(e => e.checkVisibility() && !(e.getAttribute('aria-label') || e.innerText || (e.labels && e.labels.length)))
  .map(e => e.outerHTML)"""
SMALL = """[...document.querySelectorAll('button, a, input:not([type=checkbox])')].filter(e => e.checkVisibility() && e.getBoundingClientRect().height < 40 && !e.closest('dd, h3, td, p, .sum')).map(e => e.outerHTML)"""
WIDE = 'document.documentElement.scrollWidth > innerWidth || document.querySelector("#list").scrollWidth > document.querySelector("#list").clientWidth'
