'use strict';
// #compare/PLACE/PLACE: two messages side by side.

views.compare = async (...args) => {
  const places = [args.slice(0, 3).join('/'), args.slice(3).join('/')], both = await Promise.all(places.map(p => fetchMessage(p, SHOWN_BYTES, view.signal)));
  if (!both[0] || !both[1]) throw new Refusal('One of the two messages is not there any more');
  const values = both.map(s => valueOf(s, 'value')), json = values.every(v => v.all);
  const sides = values.map(v => new Map(json ? v.all.filter(t => t.path !== undefined).map((t, i, all) => [t.path + '′'.repeat(all.slice(0, i).filter(x => x.path === t.path).length), t.secret ? DOTS : unescaped(t.text)])
    : (v.bytes ? hex(v.bytes) : line(v.text)).split('\n').map((text, i) => [i, text])));
  const names = [...new Set([...sides[0].keys(), ...sides[1].keys()])], differs = n => sides[0].get(n) !== sides[1].get(n);
  page(sum('Two messages', soft(`${count(names.filter(differs).length)} of ${many(names.length, json ? 'field' : 'line')} differ`), button('Back', () => history.back())),
    el('div.card.two', places.map((p, i) => el('h3', el('a', { href: '#/' + p }, p), clock(both[i].timestamp))),
      names.map(n => [json && el('div.path.mono', shown(n)), sides.map(side => el(differs(n) ? 'pre.other' : 'pre', side.has(n) ? shown(side.get(n)) : soft('not there')))])));
};
