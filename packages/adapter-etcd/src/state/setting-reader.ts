import { SINCE } from '@lockstep/model';
import type { SettingReader } from '@lockstep/state-machine';
import { lockPlaceAt } from '@lockstep/state-machine';
import { ETCD, type EtcdValue, valueBytes } from './keyspace.ts';
import { MIRROR } from './locks/bridge-claims.ts';
import { isMirrorName } from './locks/recognize.ts';

export const settingReader: SettingReader = {
  read(get, key, state) {
    const record = get(key);
    if (record === undefined) return undefined;
    const { value, lease, createRevision, modRevision } = record;
    const slash = key.lastIndexOf('/');
    const isMirror =
      key.startsWith(MIRROR, slash + 1) &&
      (!!lockPlaceAt(state, ETCD, key.slice(0, slash)) ||
        (state.featureLevel >= SINCE.jointHolds && isMirrorName(key)));
    return {
      value: valueBytes(value as EtcdValue),
      form: '',
      isLeased: lease !== 0 || isMirror,
      createRevision: isMirror ? undefined : createRevision,
      modRevision,
    };
  },
};
