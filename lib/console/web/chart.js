'use strict';
// Line charts.

const SERIES_MAX = 6;

function shape(name, attributes, ...inside) {
  const e = document.createElementNS('http://www.w3.org/2000/svg', name);
  for (const [k, v] of Object.entries(attributes)) e.setAttribute(k, v);
  e.append(...inside);
  return e;
}
// The stretches of a line between its gaps.
function runs({ points }) {
  const all = [[]];
  for (const p of points) if (p[1] === null) all.push([]); else all.at(-1).push(p);
  return all.filter(run => run.length);
}
// Each line is {name, points: [[time, value], …]}. A value of null leaves a gap.
function lineChart(all, label) {
  const lines = all.slice(0, SERIES_MAX), known = lines.flatMap(l => l.points).filter(p => p[1] !== null), times = known.map(p => p[0]), values = known.map(p => p[1]);
  const from = Math.min(...times), to = Math.max(...times), low = Math.min(0, ...values), high = Math.max(0, ...values) || +!low;
  if (!(to > from)) return null;
  const place = ([t, v]) => `${(t - from) / (to - from) * 1000},${100 - (v - low) / (high - low || 1) * 100}`, stroke = (i, d) => shape('path', { class: `s${i}`, d });
  return el('div.card.chart',
    el('div.sum', lines.map((l, i) => el('span', lines.length > 1 && shape('svg', { width: 26, height: 8, 'aria-hidden': true }, stroke(i, 'M1,4h20')), shown(l.name.slice(0, 60)))),
      all.length > SERIES_MAX && soft(`and ${all.length - SERIES_MAX} lower lines`)),
    el('div.scale.soft.num', [high, low].map(v => el('span', v.toLocaleString('en', Math.abs(v) < 100 ? { maximumSignificantDigits: 3 } : { maximumFractionDigits: 0 })))),
    shape('svg', { class: 'lines', viewBox: '0 0 1000 100', preserveAspectRatio: 'none', role: 'img', 'aria-label': label },
      ...lines.length === 1 && !low ? runs(lines[0]).map(run => shape('polygon', { points: [[run[0][0], 0], ...run, [run.at(-1)[0], 0]].map(place).join(' ') })) : [],
      ...lines.map((l, i) => stroke(i, runs(l).map(run => `M${run.map(place).join('L')}h0`).join('')))),
    el('div.axis', [from, (from + to) / 2, to].map(t => el('span', clock(t, 1000)))));
}

// Messages a second, between the points of a counter. A counter that falls was reset.
const rates = (times, figures) => times.map((t, i) => [t, i && figures[i] !== null && figures[i - 1] !== null && figures[i] >= figures[i - 1] && t > times[i - 1] ? (figures[i] - figures[i - 1]) * 1000 / (t - times[i - 1]) : null]);

// Keeps the charts of a topic or a group up to date.
const historyCharts = (to, kind, name) => every(5000, async signal => {
  const h = await ask(`_page/history?${kind}=${enc(name)}`, null, signal);
  const lines = h.end ? { 'Messages a second': rates(h.times, h.end) } : { 'Messages to read': h.times.map((t, i) => [t, h.lag[i]]), 'Read in a second': rates(h.times, h.next) };
  const charts = Object.entries(lines).map(([title, points]) => lineChart([{ name: title, points }], `${title}, over time`)).filter(Boolean);
  swap(to, charts.length > 0 && el('div.charts', charts), h.full ? el('p.warn.hint', 'The node’s history is full, so charts may lack topics.')
    : !charts.length && h.interval_ms > 0 && el('p.soft.hint', `A chart appears here soon: the node notes a point every ${span(h.interval_ms)}.`));
});
