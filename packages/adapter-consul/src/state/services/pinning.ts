// An id that only one machine uses is stored as it is, and any client reaches it. Once a second
// machine registers it, each instance is pinned to its machine. For example, the `shop-80` of
// 10.0.0.1 is then stored with that address, and a report from 10.0.0.2 no longer finds it.
import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import type { StateReader, Transaction } from '@lockstep/state-machine';
import { isPinned, machineOf, pinnedId, plainId } from '../machines.ts';
import { CATALOG, checksOf, type Found, find } from './catalog.ts';
import { type CatalogIndex, type Check, checkKey, type Item, serviceKey } from './records.ts';

/** `id` is pinned to the machine that asks. Finds its instance, or else one that is not pinned. */
export function findOwn<K extends Item['kind']>(
  reader: StateReader,
  kind: K,
  id: ByteString,
): Found<Item & { kind: K }> | undefined {
  const own = find(reader, kind, id);
  if (own !== undefined || reader.featureLevel < SINCE.consulMachines) return own;
  return find(reader, kind, plainId(id));
}

/** The id under which `item` is registered. Pins another machine's instance if that is a rival. */
export function claimId<I extends Item>(
  tx: Transaction,
  item: I,
  isRival: (former: I) => boolean,
): ByteString {
  const own = pinnedId(item.id, item);
  const found = findOwn(tx, item.kind, own) as Found<I> | undefined;
  if (found === undefined) {
    return tx.index<CatalogIndex>(CATALOG).isPinned(item) ? own : item.id;
  }
  const former = found[1].value;
  if (former.id === own || machineOf(former) === machineOf(item) || !isRival(former)) {
    return former.id;
  }
  pin(tx, found);
  return own;
}

/** The records keep their leases and deadlines, so no TTL restarts and no session ends. */
function pin(tx: Transaction, found: Found<Item>): void {
  const [key, { value: item }] = found;
  const id = pinnedId(item.id, item);
  if (item.kind === 'check') {
    const [under] = find(tx, 'service', item.serviceId) ?? [];
    move(tx, found, checkKey(under, id), { ...item, id });
    return;
  }
  const service = { ...item, id };
  for (const check of checksOf(tx, key)) {
    const { value } = check[1];
    const checkId = isPinned(value.id) ? value.id : pinnedId(value.id, item);
    const moved: Check = { ...value, id: checkId, serviceId: id };
    move(tx, check, checkKey(serviceKey(service), checkId), moved);
  }
  move(tx, found, serviceKey(service), service);
}

function move(tx: Transaction, [from, record]: Found<Item>, to: ByteString, item: Item): void {
  const { lease, deadline } = record;
  tx.delete(CATALOG, from);
  tx.put(CATALOG, to, item, { lease, deadline });
}
