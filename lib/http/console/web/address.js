// Parses and writes the address of the page. An address never starts a change.
// It is #/TOPIC/PARTITION/OFFSET?q=WORDS&in=TOPIC&from=MS&to=MS&within=1&all=1&col=FIELD&filter=JSON, or
// #VIEW/ARGUMENTS. The part TOPIC/PARTITION/OFFSET is called a place.

// The parsed address of the page. `q` is the query, and `from` and `to` limit its time. `old` lists the oldest first,
// `within` scans within words, and `all` shows the fields that are equal in all rows. filters.js explains `filters`.
export let address = {};

// Its signal aborts when the user leaves the view, which ends the requests and timers of that view.
export let currentView = new AbortController();

export function readAddress() {
  address = parseAddress(location.hash);
}

export function restartView() {
  currentView.abort();
  currentView = new AbortController();
}

// Returns a list of the filter, which is empty if the text is none.
function parseFilter(json) {
  try {
    const [sign, field, text] = JSON.parse(json);
    const isValid = ['is', 'not'].includes(sign) && typeof field === 'string';
    return isValid && (text === null || typeof text === 'string') ? [[sign, field, text]] : [];
  } catch {
    return [];
  }
}

function parseAddress(hash) {
  const [path, query] = hash.replace(/^#/, '').split(/\?(.*)/s);
  const parameters = new URLSearchParams(query);
  const [name, ...args] = path.split('/').map(part => {
    try {
      return decodeURIComponent(part);
    } catch {
      return part;
    }
  });
  return {
    view: name,
    args,
    place: !name && /^\d+\/\d+$/.test(args.slice(1).join('/')) ? args.join('/') : '',
    q: parameters.get('q') || '',
    topic: parameters.get('in') || '',
    from: +parameters.get('from'),
    to: +parameters.get('to'),
    old: +parameters.get('old'),
    within: +parameters.get('within'),
    all: +parameters.get('all'),
    columns: parameters.getAll('col'),
    filters: [...new Set(parameters.getAll('filter'))].flatMap(parseFilter),
  };
}

// Returns the current address with these changes. The open message is dropped unless `changes` names a place.
export function linkWith(changes) {
  const next = { ...address, place: '', within: 'q' in changes ? 0 : address.within, ...changes };
  const parameters = new URLSearchParams([
    ...Object.entries({
      q: next.q,
      in: next.topic,
      from: next.from,
      to: next.to,
      old: next.old,
      within: next.within,
      all: next.all,
    }).filter(entry => entry[1]),
    ...next.columns.map(column => ['col', column]),
    ...next.filters.map(filter => ['filter', JSON.stringify(filter)]),
  ]).toString();
  return `#${next.place && '/' + next.place}${parameters && '?' + parameters}`;
}

export const placeOf = source => `${source.topic}/${source.partition}/${source.offset}`;

export const parsePlace = place => {
  const [topic, partition, offset] = place.split('/');
  return { topic, partition: +partition, offset: +offset };
};
