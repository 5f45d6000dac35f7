import type { EraseReply } from '@lockstep/admin/api';
import { printable } from '@lockstep/model';
import { sendAny } from '../../../client/admin-client.ts';
import { printJson } from '../../../client/output.ts';
import { confirm } from './confirm.ts';
import { PREFIX_HINT, type ScopeFlags, scopeOf } from './scope.ts';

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
  const { erased, revision, needsCompaction } = reply;
  if (erased === 0) {
    const hint = scope.key ? ` ${PREFIX_HINT}` : '';
    throw new Error(
      `the cluster stores no old value of ${keys}. Check the name and --protocol.${hint}`,
    );
  }
  if (json) return printJson(reply);
  console.log(`Erased the old values of ${keys} from ${erased} change${erased === 1 ? '' : 's'}.`);
  if (needsCompaction)
    console.log(`etcd clients can still read them, until you compact to revision ${revision}.`);
  if (scope.key && flags.protocol === 'zookeeper')
    console.log("The node's children keep their old values. To erase those too, add --prefix.");
  console.log('The present value stays. If it is the leaked one, change it and erase again.');
  console.log('For copies in files, see docs/operations/security.md.');
}
