import { printJson } from '../../../client/output.ts';
import { cut, printTable } from '../../../client/table.ts';
import type { Line } from './read.ts';

const TIMES = 3;

/** As the line's own zone shows them: `2030-01-31T02:30:00+01:00`. */
function nextTimes({ schedule, terms: { timeZone = 'UTC' } }: Line, now: number): string[] {
  let time = now;
  return Array.from({ length: TIMES }, () => {
    time = schedule.next(time);
    return Temporal.Instant.fromEpochMilliseconds(time).toString({ timeZone });
  });
}

export function printDryRun(lines: readonly Line[], json: boolean): void {
  const now = Date.now();
  const jobs = lines.map((one) => {
    const { number: line, name, user, schedule, command, input } = one;
    return { line, name, user, schedule: schedule.text, next: nextTimes(one, now), command, input };
  });
  if (json) {
    printJson({ jobs });
    return;
  }
  const rows = jobs.flatMap(({ line, name, user, next: [first = '', ...later], command }) => [
    [String(line), name, user, first, command],
    ...later.map((time) => ['', '', '', time, '']),
  ]);
  printTable(['line', 'job', 'user', 'next', cut('command')], rows);
}
