// A member with an adapter that checks nothing: its commands run whatever the test passes.

import {
  BinaryWriter,
  type CommandSession,
  EMPTY_BYTES,
  fromByteString,
  LeaseKind,
  type Principal,
  runWhole,
  writeCommandHead,
} from '@lockstep/model';
import { createLocalReplica, LocalCheckpoint } from '@lockstep/replica';
import {
  type CommandOutcome,
  createStateMachine,
  type Extension,
  type KeyspaceDefinition,
  type NameSpace,
  type StateMachine,
  type StateReader,
  type Transaction,
} from '@lockstep/state-machine';
import { onTestFinished } from 'vitest';
import { ManualClock } from '../../../test/support/manual-clock.ts';
import { recount, tenantsExtension, tenantsOf, usageOf } from '../src/index.ts';
import { setAuth } from '../src/testing/index.ts';

export const NAMES: NameSpace = {
  name: 'toy',
  defaultPrefixes: (tenant) => [`${tenant}/`],
  nameOfFence: (resource) => resource,
};

const keyspace = (
  id: number,
  more: Partial<KeyspaceDefinition<string>>,
): KeyspaceDefinition<string> => ({
  id,
  name: `toy/${id}`,
  history: false,
  ordered: false,
  codec: {
    encode: (writer, value) => void writer.byteString(value),
    decode: (reader) => reader.byteString(),
    sizeBytes: (value) => value.length,
  },
  ...more,
});

export const KEYS = keyspace(16, { tenants: { space: NAMES } });
export const VERSIONED = keyspace(17, { tenants: { space: NAMES }, history: true, ordered: true });
export const SHARED = keyspace(18, { tenants: 'shared' });
export const WITHOUT_RULE = keyspace(19, {});

export type Act = (tx: Transaction) => unknown;
const acts: Act[] = [];
const PROCEDURE = 0x0700;

const CARELESS: Extension = {
  name: 'careless',
  uses: [tenantsExtension],
  keyspaces: [KEYS, VERSIONED, SHARED, WITHOUT_RULE],
  procedures: [
    {
      id: PROCEDURE,
      version: 1,
      name: 'careless.act',
      readOnly: false,
      decode: (reader) => reader.varint(),
      run: (tx, number: number) => acts[number]!(tx),
    },
  ],
  waiters: [{ name: 'never', serve: () => undefined }],
  leaseKinds: [{ kind: LeaseKind.Etcd, graceAfterElection: false, endsWithIncarnation: false }],
};

export const grant = (tx: Transaction, id: number, ttlMs = 0): number =>
  tx.grantLease(LeaseKind.Etcd, BigInt(id), ttlMs, EMPTY_BYTES).handle;

export const usage = (state: StateReader, name: string) =>
  usageOf(state, tenantsOf(state).named(name)!)!;

export const recounted = (state: StateReader, name: string) =>
  runWhole(recount(state, tenantsOf(state).named(name)!));

export async function openWorld(options: Record<string, number> = {}) {
  const [clock, checkpoint] = [new ManualClock(), new LocalCheckpoint()];
  const members = [{ id: 1, name: 'n1', etcdId: 1n, peerAddress: '127.0.0.1:2380' }];
  const bootstrap = { clusterId: 1n, members, options, electionTimeoutMs: 1e9 };
  const state = createStateMachine({ extensions: [CARELESS], image: checkpoint, bootstrap });
  const scheduler = { post: (callback: () => void) => void setImmediate(callback) };
  const replica = createLocalReplica({
    stateMachine: state,
    clock,
    scheduler,
    checkpoint,
    manual: true,
  });
  onTestFinished(() => replica.close());
  await setAuth(replica, false);

  /** Applies the commands in one entry. */
  function applyAll(commands: readonly Uint8Array[]): CommandOutcome[] {
    const outcomes: CommandOutcome[] = [];
    const waiter = { applied: (one: CommandOutcome) => void outcomes.push(one), failed: () => {} };
    for (const command of commands) replica.submit(command, waiter);
    replica.step();
    return outcomes;
  }
  const apply = (command: Uint8Array): CommandOutcome => applyAll([command])[0]!;

  const commandOf = (principal: Principal, act: Act, session?: CommandSession): Uint8Array =>
    writeCommandHead(new BinaryWriter(), PROCEDURE, 1, principal, session)
      .varint(acts.push(act) - 1)
      .take();

  /** Returns `done`, or why the command is void. */
  function run(principal: Principal, act: Act, session?: CommandSession): string {
    const outcome = apply(commandOf(principal, act, session));
    return outcome.kind === 'done' ? 'done' : outcome.reason;
  }

  /** The state of a member that restarts now. */
  function reloaded(): StateMachine {
    const sink = { set: () => {} };
    const copy = createStateMachine({ extensions: [CARELESS], image: sink, bootstrap });
    for (const { key, value } of checkpoint.records()) copy.load(fromByteString(key), value);
    copy.loaded();
    return copy;
  }

  return { replica, state, clock, apply, applyAll, commandOf, run, reloaded };
}
