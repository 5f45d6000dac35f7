// What a cluster needs that is restored from the data directories of etcd's members.
import { BinaryWriter, type ByteString, SINCE, writeCommandHead } from '@lockstep/model';
import type { Procedure, StateView } from '@lockstep/state-machine';
import { AUTH, userOf, usersOf } from '../state/auth/keyspaces.ts';
import { MEMBER, userKey } from '../state/auth/records.ts';
import { FORMER_CLUSTER, formerClusterId } from '../state/former-cluster.ts';
import { ProcedureId } from './outcome.ts';

export const encodeKeepClusterId = (ownId: bigint, etcdId: bigint): Uint8Array =>
  writeCommandHead(new BinaryWriter(32), ProcedureId.KeepClusterId, 1)
    .i64(ownId)
    .i64(etcdId)
    .take();

export const keepClusterIdProcedure: Procedure<bigint[], void> = {
  id: ProcedureId.KeepClusterId,
  version: 1,
  name: 'etcd.keep-cluster-id',
  offline: true,
  since: SINCE.etcdMove,
  readOnly: false,
  decode: (reader) => [reader.i64(), reader.i64()].map((id) => BigInt.asUintN(64, id)),
  run: (tx, ids) => tx.setOption(FORMER_CLUSTER, ids.join(' ')),
};

/**
 * For the first entry after a move. Each member of etcd 3.4 has hashed the same passwords with its
 * own salts, so the restored states differ in them until all take the first leader's hashes.
 */
export function sharePasswordHashes(state: StateView): Uint8Array[] {
  if (formerClusterId(state) === undefined) return [];
  const users = usersOf(state).filter(([, { password }]) => password !== undefined);
  const writer = writeCommandHead(new BinaryWriter(256), ProcedureId.SharePasswords, 1, MEMBER);
  writer.varint(users.length);
  for (const [name, { password }] of users) writer.byteString(name).byteString(password!);
  return [writer.take()];
}

/** The passwords stay the same, so the auth revision does too, and JWTs remain valid. */
export const sharePasswordsProcedure: Procedure<[name: ByteString, hash: ByteString][], void> = {
  id: ProcedureId.SharePasswords,
  version: 1,
  name: 'etcd.share-password-hashes',
  since: SINCE.etcdMove,
  readOnly: false,
  decode: (reader) =>
    Array.from({ length: reader.varint() }, () => [reader.byteString(), reader.byteString()]),
  run(tx, hashes) {
    if (tx.principal !== MEMBER) return;
    for (const [name, password] of hashes) {
      const user = userOf(tx, name);
      if (user !== undefined) tx.put(AUTH, userKey(name), { ...user, password });
    }
  },
};
