import type { ByteString } from '@lockstep/model';
import type { Transaction } from '@lockstep/state-machine';
import { tenantOf } from '@lockstep/tenants';
import { ErrorCode } from '../wire/errors.ts';
import { parentPath } from '../wire/paths.ts';
import { type Acl, OPEN_ACL } from './acl.ts';
import { type NodeMode, nodeKey } from './tree.ts';
import { TreeChange } from './tree-change.ts';

const SUPER = [{ scheme: 'super', id: '' }];

/** A change that the cluster makes itself: it has no session and passes every ACL. */
export const adminChange = (tx: Transaction): TreeChange =>
  new TreeChange(tx, { identities: SUPER, lease: 0 });

/** A change through the admin port. A tenant has only the identity that all its logins share. */
export function callerChange(tx: Transaction): TreeChange {
  const tenant = tenantOf(tx, tx.principal);
  if (tenant === undefined) return adminChange(tx);
  const identities = [{ scheme: 'sasl', id: tenant.name }];
  return new TreeChange(tx, { identities, lease: 0 });
}

/**
 * Creates a node and its missing parents, with the ACL of the nearest node above. Returns an
 * `ErrorCode`.
 */
export function createWithParents(
  change: TreeChange,
  path: ByteString,
  data: Uint8Array | null,
  modes: { readonly node: NodeMode; readonly parents: NodeMode },
  ownAcl?: Acl,
): number {
  const missing = [path];
  let above = parentPath(path);
  for (; change.find(nodeKey(above)) === undefined; above = parentPath(above)) missing.push(above);
  const acl: Acl = change.find(nodeKey(above))?.acl ?? OPEN_ACL;
  const node = { sequential: false, nameable: true, ttlMs: 0, acl };
  for (const one of missing.reverse()) {
    const own =
      one === path
        ? { data, mode: modes.node, acl: ownAcl ?? acl }
        : { data: null, mode: modes.parents };
    const { error } = change.apply({
      kind: 'create',
      refusal: ErrorCode.Ok,
      path: one,
      ...node,
      ...own,
    });
    if (error !== ErrorCode.Ok) return error;
  }
  return ErrorCode.Ok;
}
