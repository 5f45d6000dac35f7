const COUNT = new Intl.NumberFormat('en');
const MEASURE = new Intl.NumberFormat('en', { maximumSignificantDigits: 3 });

export const formatCount = (count: number): string => COUNT.format(count);

export const formatMeasure = (value: number): string => MEASURE.format(value);

export const plural = (count: number, noun: string): string =>
  `${formatCount(count)} ${noun}${count === 1 ? '' : 's'}`;

/** The two largest units, rounded down. */
export function formatDuration(ms: number): string {
  if (ms < 1000) return `${Math.max(0, Math.floor(ms))}ms`;
  if (ms < 10_000) return `${Math.floor(ms / 100) / 10}s`;
  const seconds = Math.floor(ms / 1000);
  const [minutes, hours] = [Math.floor(seconds / 60), Math.floor(seconds / 3600)];
  const pair = (large: string, small: number, unit: string): string =>
    `${large} ${String(small).padStart(2, '0')}${unit}`;
  if (minutes === 0) return `${seconds}s`;
  if (hours === 0) return pair(`${minutes}m`, seconds % 60, 's');
  if (hours < 24) return pair(`${hours}h`, minutes % 60, 'm');
  return pair(`${formatCount(Math.floor(hours / 24))}d`, hours % 24, 'h');
}

/** Whole seconds, rounded up: a lease with any time left never reads as zero. */
export function formatCountdown(ms: number): string {
  const seconds = Math.ceil(Math.max(0, ms) / 1000);
  return seconds < 10 ? `${seconds}s` : formatDuration(seconds * 1000);
}

/** Turns a message of the server, which is a lower-case clause, into a sentence. */
export function sentence(clause: string): string {
  // A clause may also start with a member's name, such as n1, which must keep its case.
  const text = clause.replace(/^[a-z](?=[a-z]* )/, (first) => first.toUpperCase());
  return /[.!?]$/.test(text) ? text : `${text}.`;
}

export function formatBytes(bytes: number): string {
  const power = [1, 2, 3, 4].findLast((one) => bytes >= 1000 * 1024 ** (one - 1)) ?? 0;
  return `${formatMeasure(bytes / 1024 ** power)} ${['B', 'KiB', 'MiB', 'GiB', 'TiB'][power]}`;
}
