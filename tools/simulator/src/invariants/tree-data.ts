import { type TreeValue, ZOOKEEPER_KEYSPACE } from '@lockstep/adapter-zookeeper';
import { fromByteString } from '@lockstep/model';
import { type ChangeEvent, withValue } from '@lockstep/state-machine';

/**
 * Short data is stored in the node's stat record, and long data in a record keyed `d` + path. This
 * adds a change of such a data record for short data, so that callers can treat both alike.
 */
export function withTreeData(event: ChangeEvent): readonly ChangeEvent[] {
  if (event.keyspace !== ZOOKEEPER_KEYSPACE) return [event];
  const { record, previous } = event;
  const now = record?.value as TreeValue | undefined;
  const before = previous?.value as TreeValue | undefined;
  if ((now ?? before)?.kind !== 'node') return [event];
  const key = `d${event.key.slice(1)}`;
  if (now === undefined) {
    if (before?.kind !== 'node' || before.data === undefined) return [event];
    return [event, { ...event, key }];
  }
  if (now.kind !== 'node' || now.data === undefined) return [event];
  // Adding or removing a child does not change the data.
  if (before?.kind === 'node' && before.data === now.data && before.mzxid === now.mzxid) {
    return [event];
  }
  const value: TreeValue = {
    kind: 'data',
    bytes: now.data === null ? null : fromByteString(now.data),
  };
  return [event, { ...event, key, record: withValue(record!, value) }];
}
