// Draws line charts.

import { requestJson } from './api.js';
import { element, softText, updateChildren } from './dom.js';
import { formatDuration, formatTime } from './format.js';
import { poll } from './requests.js';
import { displayText } from './values.js';

const SERIES_MAX = 6;

function svgElement(name, attributes, ...children) {
  const created = document.createElementNS('http://www.w3.org/2000/svg', name);
  for (const [attribute, value] of Object.entries(attributes)) created.setAttribute(attribute, value);
  created.append(...children);
  return created;
}

// The stretches of a line between its gaps.
function unbrokenRuns({ points }) {
  const all = [[]];
  for (const point of points) {
    if (point[1] === null) all.push([]);
    else all.at(-1).push(point);
  }
  return all.filter(run => run.length);
}

// Each line is {name, points: [[time, value], …]}. A value of null leaves a gap.
export function lineChart(all, label) {
  const lines = all.slice(0, SERIES_MAX);
  const known = lines.flatMap(line => line.points).filter(point => point[1] !== null);
  const times = known.map(point => point[0]);
  const values = known.map(point => point[1]);
  const from = Math.min(...times);
  const to = Math.max(...times);
  const low = Math.min(0, ...values);
  const high = Math.max(0, ...values) || +!low;
  if (!(to > from)) return null;
  const place = ([time, value]) =>
    `${((time - from) / (to - from)) * 1000},${100 - ((value - low) / (high - low || 1)) * 100}`;
  const stroke = (i, path) => svgElement('path', { class: `s${i}`, d: path });
  return element(
    'div.card.chart',
    element(
      'div.sum',
      lines.map((line, i) =>
        element(
          'span',
          lines.length > 1 && svgElement('svg', { width: 26, height: 8, 'aria-hidden': true }, stroke(i, 'M1,4h20')),
          displayText(line.name.slice(0, 60)),
        ),
      ),
      all.length > SERIES_MAX && softText(`and ${all.length - SERIES_MAX} lower lines`),
    ),
    element(
      'div.scale.soft.num',
      [high, low].map(value =>
        element(
          'span',
          value.toLocaleString(
            'en',
            Math.abs(value) < 100 ? { maximumSignificantDigits: 3 } : { maximumFractionDigits: 0 },
          ),
        ),
      ),
    ),
    svgElement(
      'svg',
      { class: 'lines', viewBox: '0 0 1000 100', preserveAspectRatio: 'none', role: 'img', 'aria-label': label },
      ...(lines.length === 1 && !low
        ? unbrokenRuns(lines[0]).map(run =>
            svgElement('polygon', { points: [[run[0][0], 0], ...run, [run.at(-1)[0], 0]].map(place).join(' ') }),
          )
        : []),
      ...lines.map((line, i) =>
        stroke(
          i,
          unbrokenRuns(line)
            .map(run => `M${run.map(place).join('L')}h0`)
            .join(''),
        ),
      ),
    ),
    element(
      'div.axis',
      [from, (from + to) / 2, to].map(time => element('span', formatTime(time, 1000))),
    ),
  );
}

// Messages a second, between the points of a counter. A counter that falls was reset.
const ratesOf = (times, figures) =>
  times.map((time, i) => [
    time,
    i && figures[i] !== null && figures[i - 1] !== null && figures[i] >= figures[i - 1] && time > times[i - 1]
      ? ((figures[i] - figures[i - 1]) * 1000) / (time - times[i - 1])
      : null,
  ]);

// Keeps the charts of a topic or a group up to date.
export const pollHistoryCharts = (target, kind, name) =>
  poll(5000, async signal => {
    const samples = await requestJson(`_page/history?${kind}=${encodeURIComponent(name)}`, null, signal);
    const lines = samples.end
      ? { 'Messages a second': ratesOf(samples.times, samples.end) }
      : {
          'Messages to read': samples.times.map((time, i) => [time, samples.lag[i]]),
          'Read in a second': ratesOf(samples.times, samples.next),
        };
    const charts = Object.entries(lines)
      .map(([title, points]) => lineChart([{ name: title, points }], `${title}, over time`))
      .filter(Boolean);
    updateChildren(
      target,
      charts.length > 0 && element('div.charts', charts),
      samples.full
        ? element('p.warn.hint', 'The node’s history is full, so charts may lack topics.')
        : !charts.length &&
            samples.interval_ms > 0 &&
            element(
              'p.soft.hint',
              `A chart appears here soon: the node notes a point every ${formatDuration(samples.interval_ms)}.`,
            ),
    );
  });
