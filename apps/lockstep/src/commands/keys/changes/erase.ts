import type { EraseReply } from '@lockstep/admin/api';
import { printable } from '@lockstep/model';
import { sendAny } from '../../../client/admin-client.ts';
import { printJson } from '../../../client/output.ts';
import { suggested } from '../../../client/suggested-command.ts';
import { confirm } from './confirm.ts';
import { type ScopeFlags, scopeOf, scopeWords } from './scope.ts';

export interface EraseFlags extends ScopeFlags {
  readonly yes?: true;
  readonly reason?: string;
}

export async function erase(name: string, flags: EraseFlags): Promise<void> {
  const { admin, json, reason } = flags;
  const scope = scopeOf(name, flags);
  const keys = printable(scope.key ? `'${name}'` : `all keys under '${scope.prefix}'`);
  if (!flags.yes) await confirm(`Erase the old values of ${keys}?`, 'erase', json);
  const reply = await sendAny<EraseReply>(admin, '/api/erase', { ...scope, reason });
  const { revision, needsCompaction, keptFolder: folder } = reply;
  const erased = reply.erased + (reply.hidden ?? 0);
  const command = folder && suggested(`lockstep erase ${scopeWords(folder, flags)}`);
  const advice = command && `The keys below it keep their old values. To erase those: ${command}`;
  if (erased === 0) {
    const sentences = [
      `no recorded change has an old value of ${keys}.`,
      needsCompaction &&
        `etcd's own history may have some, until you compact to revision ${revision}.`,
      advice ?? 'Check the name and --protocol.',
    ];
    throw new Error(sentences.filter(Boolean).join(' '));
  }
  if (json) return printJson(reply);
  console.log(`Erased the old values of ${keys} from ${erased} change${erased === 1 ? '' : 's'}.`);
  if (needsCompaction)
    console.log(`etcd clients can still read them, until you compact to revision ${revision}.`);
  if (advice) console.log(advice);
  console.log('The present value stays. If it is the leaked one, change it and erase again.');
  console.log('For copies in files, see docs/operations/security.md.');
}
