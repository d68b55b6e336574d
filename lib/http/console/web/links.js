// The view #links: each link to another Kafka, with the state, the lag and the reason of its partitions.

import { requestJson } from './api.js';
import { ctlCommand } from './command.js';
import { openChangeDialog } from './dialog.js';
import { card, element, headline, softText } from './dom.js';
import { asSentence, formatBytes, formatCount, plural, sumOf } from './format.js';
import { actionButton, needing } from './loader.js';
import { countOrUnknown, nodeList, section, table, topicLink, warningText } from './parts.js';
import { poll } from './requests.js';
import { showPage } from './router.js';
import { displayText } from './values.js';

const ROWS_SHOWN = 100;
const REASONS_SHOWN = 20;

const isWell = state => ['following', 'forwarding', 'starting', 'paused', 'idle'].includes(state);
const stateText = state => (isWell(state) ? state : warningText(state));
const remark = (subject, text) => element('p', subject && [warningText(subject), ': '], displayText(text));

function openPauseDialog(link, paused) {
  const verb = paused ? 'Pause' : 'Resume';
  const path = `admin/links/${link.link}`;
  // A link has no id, so its direction and its options stand for it.
  openChangeDialog(`${verb} ${link.link}`, verb, {}, async (_, signal) => {
    const [{ direction, options }] = (await requestJson(path, null, signal)).links;
    const meanwhile =
      direction === 'follow' ? 'The source’s retention may delete records meanwhile.' : 'Its backlog grows meanwhile.';
    return {
      says: paused
        ? `The link moves no records until it is resumed. ${meanwhile}`
        : 'The link goes on where it paused.',
      more: direction && element('p.soft', displayText(`It ${direction}s ${options[direction]}.`)),
      command: ctlCommand('link set', [link.link, `paused=${paused}`]),
      previews: [{ path, same: { links: [{ direction, options }] } }],
      run: call => call('PATCH', path, { options: { paused: String(paused) } }),
      done: `${verb}d ${link.link}`,
    };
  });
}

function pauseButton(link) {
  const text = `${link.paused ? 'Resume' : 'Pause'} ${link.link}`;
  const open = () => openPauseDialog(link, !link.paused);
  return element('div.buttons', needing('ALTER', {}, actionButton(text, 'links', open)));
}

// Entries with the same cause share a line.
function reasons(entries, nameOf) {
  const byCause = new Map();
  for (const entry of entries.filter(one => one.reason && !one.accepted && !one.repeats)) {
    const cause = entry.cause_id ?? entry.reason;
    if (!byCause.has(cause)) byCause.set(cause, []);
    byCause.get(cause).push(entry);
  }
  return [...byCause.values()].map(([first, ...more]) => [
    `${nameOf(first)}${more.length ? ` and ${formatCount(more.length)} more` : ''}`,
    first.reason,
  ]);
}

// Only a mirror that is following knows the source's present end.
function lagText(lag, rows) {
  if (rows.every(row => 'backlog_bytes' in row || row.state === 'following')) return countOrUnknown(lag);
  return lag ? `at least ${formatCount(lag)}` : 'unknown';
}

const partitionTable = (rows, forwards) => [
  table(
    ['Partition', 'State', 'Lag', 'Position', 'Left out', ...(forwards ? ['Sent again', 'Backlog'] : [])],
    rows
      .slice(0, ROWS_SHOWN)
      .map(row => [
        [topicLink(row.topic), `/${row.partition}`],
        stateText(row.state),
        lagText(row.lag, [row]),
        countOrUnknown(row.position),
        row.lost ? warningText(formatCount(row.lost)) : countOrUnknown(row.lost),
        ...(forwards ? [countOrUnknown(row.resent), row.lag === null ? '' : formatBytes(row.backlog_bytes || 0)] : []),
      ]),
  ),
  rows.length > ROWS_SHOWN && softText(`And ${formatCount(rows.length - ROWS_SHOWN)} more.`),
];

function linkSection(link) {
  const rows = [...link.partitions].sort(
    (a, b) => b.stopped - a.stopped || isWell(a.state) - isWell(b.state) || b.lag - a.lag,
  );
  const problems = [
    ...link.warnings.map(text => ['Warning', text]),
    ...reasons(rows, row => `${row.topic}/${row.partition}`),
    ...reasons(link.notes, note => note.subject || 'Problem'),
    ...reasons(link.differences || [], one => one.name),
  ];
  const stopped = sumOf(rows, row => row.stopped);
  return section(
    element('span', `${link.link}: `, stateText(link.state)),
    element(
      'p',
      link.direction ? `It ${link.direction}s ${link.options[link.direction]}. ` : 'It has no pattern of topics. ',
      link.failover && `${link.failover} `,
      rows.length > 0 && `${plural(rows.length, 'partition')}; the lag is ${lagText(link.lag, rows)}. `,
      stopped > 0 && warningText(`Stopped: ${formatCount(stopped)}.`),
    ),
    problems.slice(0, REASONS_SHOWN).map(problem => remark(...problem)),
    problems.length > REASONS_SHOWN && element('p.soft', 'chronik-ctl link status has more.'),
    rows.length > 0 && partitionTable(rows, 'backlog_bytes' in rows[0]),
    link.groups?.slice(0, ROWS_SHOWN).map(group => remark('', `Group ${group.group}: ${group.state}. ${group.reason}`)),
    link.groups?.length > ROWS_SHOWN && element('p.soft', 'chronik-ctl link status has all groups.'),
    link.direction && pauseButton(link),
  );
}

const showLinks = () =>
  poll(5000, async signal => {
    const { links, silent_nodes: silent } = await requestJson('admin/links', null, signal);
    showPage(
      headline(plural(links.length, 'link')),
      silent.length > 0 && card(warningText(asSentence(`no answer from ${nodeList(silent)}`))),
      links.length
        ? links.map(linkSection)
        : card(
            'A link copies topics from another Kafka, or forwards topics to one.',
            'Start the node with --link-NAME-bootstrap-servers HOST:PORT. The manual chronik-links(7) has the rest.',
          ),
    );
  });

export const views = { links: showLinks };
