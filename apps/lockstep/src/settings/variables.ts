import { OPTIONS, variableOf } from './options.ts';

const PREFIX = 'LOCKSTEP_';
/** Variables that are read, or that `lockstep lock` gives to its command. */
const KNOWN = [
  ...OPTIONS.map(({ name }) => variableOf(name)),
  ...['CONFIG', 'ZOO_CFG', 'CACERT', 'CERT', 'KEY', 'TOKEN', 'LOCK', 'OWNER'].map(
    (name) => PREFIX + name,
  ),
];
/** What Kubernetes sets in every pod beside a service that is called lockstep. */
const OF_A_SERVICE = /^LOCKSTEP_(\w+_)?(SERVICE|PORT)(_|$)/;

/** One line for each variable that looks like an option and sets none. */
export function describeUnknownVariables(
  environment: Readonly<Record<string, string | undefined>>,
): string[] {
  return Object.keys(environment)
    .filter((name) => name.startsWith(PREFIX) && !KNOWN.includes(name) && !OF_A_SERVICE.test(name))
    .sort()
    .map((name) => `${name} is no option and sets nothing; the nearest is ${nearest(name)}`);
}

function nearest(name: string): string {
  const far = KNOWN.map((known) => [distance(name, known), known] as const);
  return far.reduce((best, one) => (one[0] < best[0] ? one : best))[1];
}

/** How many letters must be added, left out or changed to make `b` of `a`. */
function distance(a: string, b: string): number {
  let row = Array.from({ length: b.length + 1 }, (_, at) => at);
  for (const [i, letter] of [...a].entries()) {
    const next = [i + 1];
    for (let j = 0; j < b.length; j++) {
      const change = row[j]! + (letter === b[j] ? 0 : 1);
      next.push(Math.min(change, row[j + 1]! + 1, next[j]! + 1));
    }
    row = next;
  }
  return row[b.length]!;
}
