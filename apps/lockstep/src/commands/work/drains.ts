// `lockstep drain` and `lockstep undrain`.
import { setTimeout as sleep } from 'node:timers/promises';
import type { ActionResult, DrainAction, DrainView } from '@lockstep/admin/api';
import { printable } from '@lockstep/model';
import { shownName } from '@lockstep/model/names';
import { sendAny } from '../../client/admin-client.ts';
import { printJson } from '../../client/output.ts';
import { suggested } from '../../client/suggested-command.ts';
import { cut, printTable } from '../../client/table.ts';
import { noteText } from './jobs.ts';
import { askForWork, type WorkFlags } from './list.ts';

type DrainFlags = WorkFlags & { readonly prefix?: string };

/** Partitions move at once, so the command waits for them for a moment. Runs may take hours. */
const HAND_OVER_MS = 3000;
const POLL_MS = 200;
const NAMES_SHOWN = 10;

function heldText(drains: readonly DrainView[]): string {
  const held = drains.flatMap(({ jobs, groups }) => [
    ...jobs.map((name) => `the job ${shownName(name)}`),
    ...groups.map(
      ({ name, held }) =>
        `${held} ${held === 1 ? 'partition' : 'partitions'} of ${shownName(name)}`,
    ),
  ]);
  const more = held.length > NAMES_SHOWN ? `, and ${held.length - NAMES_SHOWN} more` : '';
  return held.slice(0, NAMES_SHOWN).join(', ') + more;
}

const listDrains = async ({ admin, prefix }: DrainFlags): Promise<readonly DrainView[]> =>
  (await askForWork(admin, { prefix, only: 'drains' })).drains;

export async function printDrains(flags: DrainFlags): Promise<void> {
  const drains = await listDrains(flags);
  if (flags.json) return printJson({ drains });
  if (drains.length === 0) return console.log('nothing is drained');
  printTable(
    [cut('who'), cut('prefix'), cut('still holds'), { title: 'drained', ifTooWide: 'below' }],
    drains.map((one) => [
      one.who,
      shownName(one.prefix) || '-',
      heldText([one]) || 'nothing',
      noteText(one),
    ]),
  );
}

async function afterHandOver(who: string, flags: DrainFlags): Promise<readonly DrainView[]> {
  for (const endAt = performance.now() + HAND_OVER_MS; ; await sleep(POLL_MS)) {
    const drains = (await listDrains(flags)).filter((one) => one.who === who);
    if (performance.now() > endAt || drains.every(({ groups }) => groups.length === 0))
      return drains;
  }
}

export async function actOnDrain(
  action: DrainAction['action'],
  who: string,
  flags: DrainFlags,
): Promise<void> {
  const { admin, json, prefix, reason } = flags;
  const result = await sendAny<ActionResult>(admin, '/api/drains', { action, who, prefix, reason });
  if (!json) console.log(printable(result.message));
  if (!json && result.warning) console.error(printable(`lockstep: ${result.warning}`));
  const drains = action === 'drain' ? await afterHandOver(who, flags) : undefined;
  if (json) return printJson({ ...result, drains });
  if (drains === undefined) return;
  const held = heldText(drains);
  const again = `To look again: ${suggested('lockstep drain')}`;
  console.log(printable(held ? `It still holds ${held}. ${again}` : 'It holds nothing.'));
}
