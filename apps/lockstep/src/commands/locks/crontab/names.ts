// What must be equal on all machines, and must not depend on a crontab's other lines.
import { createHash } from 'node:crypto';
import { basename } from 'node:path';
import { type Entry, refuse } from './syntax.ts';

/** Of minute, hour, day, month and weekday. */
const RANGES = [
  [0, 59],
  [0, 23],
  [1, 28],
  [1, 12],
  [0, 6],
] as const;
/** A name must show no value of a variable, which may be a secret. */
const PROGRAM = /^(?:cd\s+\S+\s*(?:&&|;)\s*)?(?:\w+=[^\s'"\\$`]*\s+)*([\w./~$-]+)(?:[\s;]|$)/;

const hashOf = (...parts: unknown[]): string =>
  createHash('sha256').update(JSON.stringify(parts)).digest('hex');

/** The program and a hash of the line, as in `backup.sh-5f0c1a2e`. */
export function nameOf({ when, user, command, input }: Entry): string {
  const words = command.trim().split(/\s+/).join(' ');
  const program = basename(PROGRAM.exec(words)?.[1] ?? '').replaceAll(/^\W+|[~$]/g, '');
  const hash = hashOf(when, user ?? '', words, input);
  return `${program.slice(0, 40) || 'line'}-${hash.slice(0, 8)}`;
}

/** For `6~15`, cronie draws a number at each start. Here the job's name decides. */
export function withoutRandom(line: string, name: string): string {
  const fields = line.split(' ').map((field, at) =>
    field.replaceAll(/(?<=^|,)(\d*)~(\d*)(?=,|$)/g, (item, low: string, high: string) => {
      const [from, to] = [Number(low || RANGES[at]![0]), Number(high || RANGES[at]![1])];
      if (from > to) refuse(`${item} runs backwards; write the lower number first`);
      const drawn = Number.parseInt(hashOf(name, at, item).slice(0, 8), 16);
      return String(from + (drawn % (to - from + 1)));
    }),
  );
  return fields.join(' ');
}
