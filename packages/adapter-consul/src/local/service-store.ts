import { fromByteString } from '@lockstep/model';
import type { KeyStore } from '@lockstep/replica';
import { addressOf, encodeDeregister } from '../procedures/services.ts';
import { plainId } from '../state/machines.ts';
import { CATALOG } from '../state/services/catalog.ts';
import { textOf } from '../wire/json.ts';

/** Shows services and checks in the console, where an administrator can also deregister them. */
export const consulServiceStore: KeyStore = {
  name: 'consul/services',
  keyspace: CATALOG,
  separators: ' ',

  read(state, key) {
    const record = state.get(CATALOG, key);
    if (record === undefined) return undefined;
    const { value: item, createRevision, modRevision, lease, deadline } = record;
    const facts = { [item.kind]: textOf(plainId(item.id)), address: textOf(addressOf(item)) };
    const [text, more] =
      item.kind === 'service'
        ? [item.details, { tags: textOf(item.tags) }]
        : [item.output, { status: item.status }];
    const value = fromByteString(text);
    return { value, createRevision, modRevision, lease, deadline, facts: { ...facts, ...more } };
  },

  encode(state, { key, value, ifRevision }) {
    if (value !== undefined) return { refused: 'register services through the Consul port' };
    const record = state.get(CATALOG, key);
    if (record === undefined) return { refused: 'there is no such service or check' };
    const isAsRead = (ifRevision ?? record.modRevision) === record.modRevision;
    return isAsRead ? encodeDeregister(record.value) : { refused: 'it has changed; read it again' };
  },

  outcomeOf: (refusal) => (refusal === undefined ? 'changed' : 'absent'),
};
