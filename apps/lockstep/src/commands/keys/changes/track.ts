import type { TrackedList } from '@lockstep/admin/api';
import { LockstepError } from '@lockstep/model';
import { shownName } from '@lockstep/model/names';
import { askAny, sendAny } from '../../../client/admin-client.ts';
import { printJson } from '../../../client/output.ts';
import { printTable } from '../../../client/table.ts';
import type { KeyOptions } from '../keys.ts';
import { warn } from './scope.ts';

export interface TrackFlags extends KeyOptions {
  readonly remove?: true;
  readonly reason?: string;
}

export async function track(given: string | undefined, flags: TrackFlags): Promise<void> {
  const { admin, protocol, remove, reason, json } = flags;
  const prefix = given?.replace(/\*$/, '');
  if (remove && prefix === undefined)
    throw new LockstepError(
      'INVALID_OPTION',
      'track',
      '--remove without a prefix',
      'name the prefix',
    );
  const list = await (prefix === undefined
    ? askAny<TrackedList>(admin, '/api/tracked')
    : sendAny<TrackedList>(admin, '/api/tracked', { protocol, prefix, remove, reason }));
  const { tracked } = list;
  warn(list);
  if (json) printJson(list);
  else if (tracked.length === 0) console.log('No prefix is tracked.');
  else
    printTable(
      ['protocol', 'prefix', 'tracked since', 'revision'],
      tracked.map((one) => [
        one.protocol,
        shownName(one.prefix) || '*',
        new Date(one.at).toISOString(),
        String(one.revision),
      ]),
    );
}
