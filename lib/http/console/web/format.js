// Writes numbers, sizes and times for people. It avoids Intl, which takes 70 ms to start.

export const MINUTE = 60000;
export const HOUR = 60 * MINUTE;
export const DAY = 24 * HOUR;

export const sumOf = (items, amountOf) => items.reduce((sum, item) => sum + amountOf(item), 0);

// Writes 1234567 as "1,234,567".
export const formatCount = number => String(Math.round(number)).replace(/\B(?=(\d{3})+$)/g, ',');

// Writes a count with its noun: "1 topic", "2 topics".
export const plural = (number, noun) => `${formatCount(number)} ${noun}${number === 1 ? '' : 's'}`;

export function formatBytes(bytes) {
  const power = Math.min(4, Math.floor(Math.log10(bytes || 1) / 3));
  const scaled = bytes / 1000 ** power;
  const unit = [bytes === 1 ? 'byte' : 'bytes', 'kB', 'MB', 'GB', 'TB'][power];
  return `${power && scaled < 10 ? scaled.toFixed(1) : Math.round(scaled)} ${unit}`;
}

const DURATION_UNITS = [
  [1, 'ms', 1000],
  [1000, 's', 2 * MINUTE],
  [MINUTE, 'min', 2 * HOUR],
  [HOUR, 'hours', 2 * DAY],
];

export function formatDuration(ms) {
  const [unit, name] = DURATION_UNITS.find(([, , below]) => ms < below) || [DAY, 'days'];
  return `${unit === 1000 && ms < 10000 ? (ms / unit).toFixed(1) : Math.max(0, Math.floor(ms / unit))} ${name}`;
}

// Writes "24 Dec", with the year unless it is the current one.
export const formatDay = date =>
  date
    .toDateString()
    .replace(/^\w+ (\w+) 0?(\d+)/, '$2 $1')
    .replace(` ${new Date().getFullYear()}`, '');

// Writes a local time, as exactly as `unit` (in ms) asks. A time of today has no date.
export function formatTime(ms, unit = 1) {
  const date = new Date(ms);
  if (isNaN(date)) return String(ms);
  const time =
    date.toTimeString().slice(0, unit < MINUTE ? 8 : 5) +
    (unit < 1000 ? '.' + String(date.getMilliseconds()).padStart(3, '0') : '');
  if (unit >= DAY) return formatDay(date);
  return date.toDateString() === new Date().toDateString() ? time : `${formatDay(date)} ${time}`;
}

export const asSentence = text =>
  (/^[a-z]+ /.test(text) ? text[0].toUpperCase() + text.slice(1) : text).replace(/[^.?]$/, '$&.');

export const formatCompact = (number, power = 0) =>
  number >= 999.5 && power < 4
    ? formatCompact(number / 1000, power + 1)
    : +number.toFixed(number < 10 ? 1 : 0) + ['', 'K', 'M', 'B', 'T'][power];
