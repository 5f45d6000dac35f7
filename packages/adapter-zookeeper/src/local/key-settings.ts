import { BinaryReader, BinaryWriter, EMPTY_BYTES, fromByteString } from '@lockstep/model';
import type { Settings } from '@lockstep/replica';
import { rollbackCommand } from '../procedures/rollback.ts';
import { OPEN_ACL, readAcl, writeAcl } from '../state/acl.ts';
import { isMirrorName } from '../state/locks/bridge-recipes.ts';
import { type DataValue, dataKey, NodeMode, type NodeValue, nodeKey } from '../state/tree.ts';

/** Clients can tell it from empty data. */
const NO_DATA = 'no data';
const SERVERS_OWN = /^\/($|zookeeper($|\/))/;

export const zookeeperSettings: Settings = {
  keyOf: (recordKey) => recordKey.slice(1),
  read(get, path) {
    const node = get(nodeKey(path))?.value as NodeValue | undefined;
    if (node === undefined || SERVERS_OWN.test(path)) return undefined;
    const { data = (get(dataKey(path))?.value as DataValue | undefined)?.bytes } = node;
    const access = new BinaryWriter(16);
    writeAcl(access, node.acl);
    return {
      value: typeof data === 'string' ? fromByteString(data) : (data ?? EMPTY_BYTES),
      form: data === null ? NO_DATA : '',
      access: access.take(),
      isLeased: node.mode !== NodeMode.Persistent || isMirrorName(path),
      modRevision: node.mzxid,
      children: node.children,
    };
  },
  encode: (writes) =>
    rollbackCommand(
      writes.map(({ key, value, form, access, ifRevision }) => ({
        path: key,
        ifZxid: ifRevision,
        data: form === NO_DATA ? null : value,
        acl: access ? readAcl(new BinaryReader(access)) : OPEN_ACL,
      })),
    ),
};
