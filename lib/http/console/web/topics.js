// The view #overview: a table of all topics, sorted by a column.

import { currentView } from './address.js';
import { nodeInfo, requestJson, sleep } from './api.js';
import { showDeleted } from './deleted.js';
import { button, card, element, headline, softText, updateChildren } from './dom.js';
import { formatBytes, formatCount, formatTime, plural, sumOf } from './format.js';
import { filterInput, gapCards, limitNote, meter, table, topicLink, warningText } from './parts.js';
import { poll } from './requests.js';
import { showPage } from './router.js';
import { isInternal, rateBetween } from './sidebar.js';

const TOPICS_SHOWN = 200;

const formatRate = rate => `${rate < 10 ? +rate.toPrecision(2) : formatCount(rate)}/s`;

// Each column's member of a row, and the function that writes it.
const COLUMNS = {
  Topic: ['topic'],
  Size: ['bytes', formatBytes],
  Rate: ['rate', formatRate],
  Messages: ['messages', formatCount],
  Partitions: ['partitions', formatCount],
  'Newest message': ['newest', time => (time < 0 ? 'none' : formatTime(time, 1000))],
};

// It stays while the user looks at other views. `sign` is 1 for ascending.
let order = { member: 'bytes', sign: -1 };

// A figure is null if it is unknown. The rate is NaN until there is an earlier answer.
function rowsOf(answer, earlier) {
  const before = new Map(earlier?.topics.map(entry => [entry.topic, entry]));
  return answer.topics.map(entry => ({
    ...entry,
    messages: entry.missing ? null : entry.end - entry.start,
    rate: rateBetween(before.get(entry.topic), entry, answer.now - earlier?.now),
  }));
}

// Unknown figures come last. The node's own order follows the traffic, so names decide between equal figures.
function compareRows(a, b) {
  const { member, sign } = order;
  const byName = a.topic < b.topic ? -1 : 1;
  if (member === 'topic') return sign * byName;
  const lacks = row => !Number.isFinite(row[member]);
  return lacks(a) - lacks(b) || sign * (a[member] - b[member]) || byName;
}

function sortButton(label, [member], redraw) {
  const sorted = order.member === member;
  const press = () => {
    order = { member, sign: sorted ? -order.sign : member === 'topic' ? 1 : -1 };
    redraw();
  };
  const control = button([label, sorted && (order.sign > 0 ? ' ↑' : ' ↓')], press, '.plain');
  return Object.assign(control, { ariaLabel: `Sort by ${label.toLowerCase()}`, ariaCurrent: sorted });
}

function topicTable(rows, redraw) {
  const [, ...figures] = Object.values(COLUMNS);
  const measured = !['topic', 'newest'].includes(order.member);
  const most = rows.reduce((high, row) => Math.max(high, (measured && row[order.member]) || 0), 0);
  const cell = (figure, write) => (figure === null ? 'unknown' : isNaN(figure) ? '…' : write(figure));
  return element(
    'div.card.topic-table',
    table(
      [...Object.entries(COLUMNS).map(([label, column]) => sortButton(label, column, redraw)), ''],
      rows
        .slice(0, TOPICS_SHOWN)
        .map(row => [
          [topicLink(row.topic), row.paused && warningText(' paused')],
          ...figures.map(([member, write]) => cell(row[member], write)),
          most > 0 && meter(row[order.member] / most),
        ]),
    ),
    rows.length > TOPICS_SHOWN && softText(`The first ${TOPICS_SHOWN} of ${formatCount(rows.length)}.`),
  );
}

async function showOverview() {
  let answer;
  let rows;
  const title = element('span');
  const tables = element('div');
  const deletedLink = element('a', { href: '#deleted' }, 'Deleted topics');
  const filter = filterInput('Filter the table', () => show());
  const show = () => {
    const found = rows.filter(row => row.topic.toLowerCase().includes(filter.value.toLowerCase())).sort(compareRows);
    const [own, internal] = [false, true].map(kind => found.filter(row => isInternal(row) === kind));
    updateChildren(
      tables,
      limitNote('topics'),
      gapCards(answer),
      own.length > 0 && topicTable(own, show),
      internal.length > 0 && [element('h3', 'Internal topics'), topicTable(internal, show)],
      !found.length && filter.value && card('No topic here has that in its name.'),
      rows.filter(row => !isInternal(row)).length < answer.total &&
        softText('Topics beyond 100,000 partitions are missing.'),
    );
  };
  const refresh = async signal => {
    const earlier = answer;
    answer = await requestJson('_page/topics?partial=true&all=true&bytes=true', null, signal);
    rows = rowsOf(answer, earlier);
    const own = rows.filter(row => !isInternal(row));
    const bytes = own.every(row => row.bytes !== null) && formatBytes(sumOf(own, row => row.bytes));
    updateChildren(
      title,
      plural(own.length, 'topic'),
      nodeInfo.limits.topics && ' that you may see',
      bytes && own.length > 0 && `, ${bytes}`,
    );
    show();
    if (!tables.isConnected) showPage(headline(title, filter, deletedLink), tables);
  };
  // Rates need two answers, so the second comes soon.
  await refresh(currentView.signal);
  await sleep(1000, currentView.signal);
  await poll(rows.length > 1000 ? 15000 : 5000, refresh);
}

export const views = { overview: showOverview, deleted: showDeleted };
