// What `history`, `inspect` and `unlock` add if their name is that of a job or a group.
import { printable } from '@lockstep/model';
import { abbreviated, commandLine, named, shownName } from '@lockstep/model/names';
import { suggested } from '../../client/suggested-command.ts';
import type { NamedWork } from './list.ts';

export const stopCommand = (name: string): string =>
  suggested(commandLine`lockstep jobs stop ${named(name)}`);

export function unlockCommand(protocol: string, token: number, name: string): string {
  const word = named(abbreviated(name));
  return suggested(commandLine`lockstep unlock --protocol ${protocol} --token ${token} ${word}`);
}

export const groupNote = (name: string): string =>
  `'${shownName(name)}' is a group. Its locks are '${shownName(name)}.partition/N'.`;

export function printWorkNotes({ job, group }: NamedWork): void {
  if (job) {
    const show = suggested(commandLine`lockstep jobs show ${named(job.name)}`);
    console.log(printable(`'${shownName(job.name)}' is a job. For its runs and errors: ${show}`));
  }
  if (group) console.log(printable(groupNote(group.name)));
}
