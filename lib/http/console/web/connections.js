// The view #connections: the clients of all nodes. The node filters and sorts them, and sends only the shown rows.

import { currentView } from './address.js';
import { requestJson } from './api.js';
import { button, card, element, headline, softText, updateChildren } from './dom.js';
import { asSentence, formatBytes, formatCount, formatDuration, plural } from './format.js';
import { filterInput, table, warningText } from './parts.js';
import { poll } from './requests.js';
import { showFailure, showPage } from './router.js';
import { displayText } from './values.js';

const ROWS_SHOWN = 200;
const TYPING_MS = 150;

const clientText = text => (text ? element('bdi', displayText(text)) : softText('–'));

const userText = user =>
  user === 'User:ANONYMOUS' ? warningText('anonymous') : clientText(user?.replace(/^User:(?!.*:)/s, ''));

const byteRate = rate => (rate ? `${formatBytes(rate).replace('bytes', 'B')}/s` : softText('0'));

const requestRate = rate => (rate ? `${rate < 10 ? rate : formatCount(rate)}/s` : softText('0'));

// Each column's key in the route, and the function that writes its cell.
const COLUMNS = {
  Node: ['node', row => row.node_id],
  Address: ['address', row => clientText(row.address)],
  Listener: ['listener', row => row.listener],
  User: ['user', row => userText(row.user)],
  TLS: ['tls', row => (row.tls ? 'yes' : softText('no'))],
  'Client id': ['client-id', row => clientText(row.client_id)],
  Software: ['software', row => clientText([row.software, row.version].filter(Boolean).join(' '))],
  Age: ['age', row => formatDuration(row.age_ms)],
  In: ['received', row => byteRate(row.received_bytes_per_s)],
  Out: ['sent', row => byteRate(row.sent_bytes_per_s)],
  Requests: ['requests', row => requestRate(row.requests_per_s)],
};

const GREATEST_FIRST = ['age', 'received', 'sent', 'requests'];

// It stays while the user looks at other views.
let order = { sort: 'bytes', reverse: false };

function sortButton(label, [sort], refresh) {
  const sorted = order.sort === sort;
  const press = () => {
    order = { sort, reverse: sorted && !order.reverse };
    refresh();
  };
  const arrow = GREATEST_FIRST.includes(sort) === order.reverse ? ' ↑' : ' ↓';
  const control = button([label, sorted && arrow], press, '.plain');
  return Object.assign(control, { ariaLabel: `Sort by ${label.toLowerCase()}`, ariaCurrent: sorted });
}

const connectionTable = ({ connections, count }, refresh) =>
  element(
    'div.card.connections',
    table(
      Object.entries(COLUMNS).map(([label, column]) => sortButton(label, column, refresh)),
      connections.map(row => Object.values(COLUMNS).map(([, write]) => write(row))),
    ),
    count > connections.length &&
      softText(`The first ${connections.length} of ${formatCount(count)}. chronik-ctl connections lists all.`),
  );

function showConnections() {
  const { signal } = currentView;
  const title = element('span');
  const rows = element('div');
  let turn = 0;
  let typing;

  // Only the response to the newest request is shown.
  const load = async () => {
    const ownTurn = ++turn;
    const text = filter.value.trim();
    const query = new URLSearchParams({ partial: true, limit: ROWS_SHOWN, ...order, text });
    const list = await requestJson(`admin/connections?${query}`, null, signal);
    if (ownTurn !== turn) return;

    updateChildren(title, list.missing && 'At least ', plural(list.count, text ? 'matching connection' : 'connection'));
    updateChildren(
      rows,
      list.missing?.map(gap => card(warningText(asSentence(gap.reason)))),
      list.count > 0 && connectionTable(list, refresh),
    );
    if (!rows.isConnected) showPage(headline(title, filter, softText('Rates cover the last 5 to 10 seconds.')), rows);
  };
  const refresh = () => load().catch(showFailure);

  const filter = filterInput('Filter connections', () => {
    clearTimeout(typing);
    typing = setTimeout(refresh, TYPING_MS);
  });
  filter.maxLength = 200;
  return poll(5000, load);
}

export const views = { connections: showConnections };
