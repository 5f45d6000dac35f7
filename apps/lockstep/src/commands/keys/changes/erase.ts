import type { EraseReply } from '@lockstep/admin/api';
import { printable } from '@lockstep/model';
import { sendAny } from '../../../client/admin-client.ts';
import { printJson } from '../../../client/output.ts';
import { confirm } from './confirm.ts';
import { type ScopeFlags, scopeOf } from './scope.ts';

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
  if (json) return printJson(reply);
  const { erased, revision, needsCompaction } = reply;
  console.log(`Erased the old values of ${keys} from ${erased} change${erased === 1 ? '' : 's'}.`);
  if (needsCompaction)
    console.log(`etcd clients can still read them, until you compact to revision ${revision}.`);
  console.log('The present value stays. For copies in files, see docs/operations/security.md.');
}
