import { BinaryWriter, EMPTY_BYTES, fromByteString } from '@lockstep/model';
import type { SettingReader } from '@lockstep/state-machine';
import { writeAcl } from './acl.ts';
import { isMirrorName } from './locks/bridge-recipes.ts';
import { type DataValue, dataKey, NodeMode, type NodeValue, nodeKey } from './tree.ts';

/** The form of a node without data, which clients can tell from empty data. */
export const NO_DATA = 'no data';
const SERVERS_OWN = /^\/($|zookeeper($|\/))/;

export const settingReader: SettingReader = {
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
      counter: node.creates >>> 0,
      isLeased: node.mode !== NodeMode.Persistent || isMirrorName(path),
      modRevision: node.mzxid,
      children: node.children,
    };
  },
};
