import { isDeepStrictEqual } from 'node:util';
import type { ChangeList, SettingChange } from '@lockstep/admin/api';
import { printable } from '@lockstep/model';
import { askAny, pathWith } from '../../../client/admin-client.ts';
import { printJson } from '../../../client/output.ts';
import { suggested } from '../../../client/suggested-command.ts';
import { addressOf, namesOf, warnOfMissing } from '../../../client/who.ts';
import { printDifference } from './difference.ts';
import { FOLDER_HINT, type ScopeFlags, scopeOf, scopeWords, warn } from './scope.ts';

export interface ListFlags extends ScopeFlags {
  readonly before?: string;
  readonly limit: number;
}

const timeText = (at: number): string => new Date(at).toISOString();

function heading({ at, revision, client, member, reason }: SettingChange): string {
  const who = client
    ? [...namesOf(client), `from ${addressOf(client)} via ${client.member}`].join(', ')
    : member
      ? `unknown client via ${member}`
      : 'the cluster';
  return `${timeText(at)}  revision ${revision}  ${who}${reason ? `, reason: ${reason}` : ''}`;
}

/** The newest revision that has changed something, unless its old values are gone. */
function undoableRevision(changes: readonly SettingChange[]): number | undefined {
  // Below feature level 9, a write of the same value is recorded too.
  const newest = changes.find(
    ({ before, after }) => !after?.value || !isDeepStrictEqual(before, after),
  );
  const isLost = ({ revision, bulk, erased, before }: SettingChange): boolean =>
    revision === newest?.revision && Boolean(bulk || erased || (before && !before.value));
  return changes.some(isLost) ? undefined : newest?.revision;
}

export async function listChanges(
  name: string,
  since: number | undefined,
  flags: ListFlags,
): Promise<void> {
  const { admin, protocol, before, limit } = flags;
  const scope = scopeOf(name, flags);
  const list = await askAny<ChangeList>(
    admin,
    pathWith('/api/changes', { ...scope, since, before, limit }),
  );
  warn(list);
  if (flags.json) return printJson(list);
  const { changes, gaps, tracked, next } = list;
  for (const { from, until, reason } of gaps.toReversed())
    console.log(
      printable(
        `gap ${from > 0 ? `from ${timeText(from)} ` : ''}until ${timeText(until)}: ${reason}`,
      ),
    );
  for (const [at, change] of [...changes.entries()].reverse()) {
    if (change.revision !== changes[at + 1]?.revision) console.log(printable(heading(change)));
    if (change.bulk) console.log('  A flush or a large transaction changed too much to record.');
    else if (change.erased) {
      const name = change.erased === 'prefix' ? `${change.key}*` : change.key;
      console.log(printable(`  ${name} (old values erased)`));
    } else printDifference(change);
  }
  const undone = before === undefined ? undoableRevision(changes) : undefined;
  if (changes.length === 0)
    console.log(`No change is recorded.${scope.key ? ` ${FOLDER_HINT}` : ''}`);
  if (!tracked) {
    const step = 'Check --protocol, or see `lockstep track`.';
    console.log(
      printable(`'${name}' is not under a tracked prefix of ${protocol ?? 'etcd'}. ${step}`),
    );
  } else if (undone !== undefined) {
    const undo = suggested(`lockstep rollback --to ${undone - 1} ${scopeWords(name, flags)}`);
    console.log(printable(`To undo the last change: ${undo}`));
  }
  if (next) console.error(printable(`lockstep: for older changes, add --before ${next}`));
  warnOfMissing(list.missing);
}
