import { NO_LEASE, utf8Text } from '@lockstep/model';
import type { KeyStore, LeaseName } from '@lockstep/replica';
import type { Lease } from '@lockstep/state-machine';
import { encodeTxn, NEVER_OUTDATED } from '../procedures/txn.ts';
import { ENTRIES, KEY_BYTES_MAX } from '../state/keyspaces.ts';
import { holdOf } from '../state/locks/recognize.ts';
import { type Operation, operation } from '../state/operation.ts';
import { CHECK_LEASE } from '../state/services/records.ts';
import { FLAGS, settingReader } from '../state/setting-reader.ts';
import type { Evaluation } from '../state/verbs.ts';
import { BODY_BYTES_MAX } from '../wire/errors.ts';

export const nameSession = (lease: Lease): LeaseName => ({
  id: utf8Text(lease.payload),
  kind: lease.kind === CHECK_LEASE ? 'check' : 'session',
});

const checkOf = (key: string, index: number): Operation =>
  operation(index === 0 ? 'check-not-exists' : 'check-index', key, { index });

export const consulKeyStore: KeyStore = {
  name: 'consul',
  keyspace: ENTRIES,
  enforcesTenants: true,
  separators: '/',

  read(state, key) {
    const record = state.get(ENTRIES, key);
    if (record === undefined) return undefined;
    const { createRevision, modRevision } = record;
    const { value, flags, lockIndex, session } = record.value;
    const facts = { flags: `${flags}`, 'lock index': `${lockIndex}`, ...(session && { session }) };
    const lease = holdOf(state, key)?.lease ?? NO_LEASE;
    return { value, createRevision, modRevision, lease, deadline: 0, facts };
  },

  /** As with any put in Consul, a held key stays held. Its flags stay too. */
  encode(state, { key, value, ifRevision: index }) {
    if (key === '' || key.length > KEY_BYTES_MAX) {
      return { refused: `a Consul key has 1 to ${KEY_BYTES_MAX} bytes` };
    }
    if (value !== undefined && value.length > BODY_BYTES_MAX) {
      return { refused: `a Consul value has at most ${BODY_BYTES_MAX} bytes` };
    }
    const operations: Operation[] = index === undefined ? [] : [checkOf(key, index)];
    const flags = state.get(ENTRIES, key)?.value.flags ?? 0n;
    if (value === undefined) operations.push(operation('get', key), operation('delete', key));
    else operations.push(operation('set', key, { value, flags }));
    return encodeTxn({ seen: NEVER_OUTDATED, operations });
  },

  settings: {
    ...settingReader,
    warningFor: (prefix) =>
      prefix.startsWith('/')
        ? "Consul's clients write keys without a leading slash, so this matches none of them."
        : undefined,
    encode(writes) {
      const operations = writes.flatMap(({ key, value, form, ifRevision }) => [
        checkOf(key, ifRevision),
        value === undefined
          ? operation('delete', key)
          : operation('set', key, { value, flags: BigInt(form.slice(FLAGS.length)) }),
      ]);
      return encodeTxn({ seen: NEVER_OUTDATED, operations });
    },
  },

  outcomeOf(result) {
    const { failures, results } = result as Evaluation;
    const fault = failures[0]?.fault;
    if (fault === undefined) return 'changed';
    if (fault === 'mirror') return { refused: 'the key shows the holder of a bridged lock' };
    if (fault === 'no-space') return { refused: 'the store is full' };
    // A delete of an absent key fails only in its `get`.
    const isDelete = results.at(-1)?.length === 0;
    return fault === 'absent' && isDelete && failures.length === 1 ? 'absent' : 'conflict';
  },
};
