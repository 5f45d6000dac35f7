import { expect, it } from 'vitest';
import { ChildrenIndex } from '../src/state/children-index.ts';

it('a system node stays listed when its first write is undone', () => {
  const index = new ChildrenIndex(['n/', 'n/zookeeper', 'n/zookeeper/quota']);
  const record = { value: { kind: 'node', dataBytes: 1, mode: 0 } } as never;
  index.changed('n/zookeeper/quota', undefined, record);
  index.changed('n/zookeeper/quota', record, undefined);
  expect([index.list('/zookeeper'), index.nodes]).toEqual([['quota'], 3]);
});
