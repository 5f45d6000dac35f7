// Lists a group's instances, from their offers and the plan.
import type { Instance } from '../api.ts';
import { checkName } from '../arguments.ts';
import type { KeyRange } from '../etcd.ts';

/** Orders and reports sort after the plan, so their changes do not reach an observer. */
export function instancesRange(name: string): Required<KeyRange> {
  const folder = `${checkName('name', name)}.group/`;
  return { key: Buffer.from(folder), rangeEnd: Buffer.from(`${folder}plan\0`) };
}

function jsonOf<T>(bytes: Buffer | undefined): Partial<T> {
  try {
    return JSON.parse(`${bytes}`) ?? {};
  } catch {
    return {};
  }
}

/** `keys` are in order, and without the group's folder. */
export function instancesIn(keys: ReadonlyMap<string, Buffer>): Instance[] {
  const { shares } = jsonOf<{ shares: Record<string, number[]> }>(keys.get('plan'));
  return [...keys].flatMap(([key, bytes]) => {
    const [part, id] = key.split('/');
    if (part !== 'instances' || id === undefined) return [];
    const { owner = '', value = '', partitions } = jsonOf<Instance>(bytes);
    return partitions === undefined ? [] : { id, owner, value, partitions: shares?.[id] ?? [] };
  });
}
