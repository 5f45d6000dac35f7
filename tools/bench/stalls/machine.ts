import { BinaryWriter, EntryKind, invariant, type LogEntry } from '@lockstep/model';
import { CheckpointChanges } from '@lockstep/replica';
import {
  type AnyProcedure,
  type ApplySink,
  createStateMachine,
  encodeHello,
  encodeRaiseFeatureLevel,
  FEATURE_LEVEL,
  type Transaction,
} from '@lockstep/state-machine';
import { redisExtension } from '../../../packages/adapter-redis/src/index.ts';
import { encodeWords } from '../../../packages/adapter-redis/src/procedures/encoding.ts';

/** The steps that commands have been charged so far. */
export const charged = { steps: 0 };
const counted = new WeakSet<Transaction>();

function counting(procedure: AnyProcedure): AnyProcedure {
  function run(tx: Transaction, args: unknown): unknown {
    if (!counted.has(tx)) {
      const spend = tx.spend.bind(tx);
      counted.add(tx);
      tx.spend = (steps) => {
        charged.steps += Math.min(steps, Math.max(0, tx.stepsLeft));
        spend(steps);
      };
    }
    return procedure.run(tx, args);
  }
  return { ...procedure, run };
}

const checkpoint = new CheckpointChanges();
const machine = createStateMachine({
  extensions: [{ ...redisExtension, procedures: redisExtension.procedures?.map(counting) }],
  image: checkpoint,
  bootstrap: {
    clusterId: 1n,
    members: [{ id: 1, name: 'n1', etcdId: 1n, peerAddress: '127.0.0.1:2380' }],
    options: {},
    electionTimeoutMs: 1_000_000_000,
  },
});
const writer = new BinaryWriter(4096);
const ORIGIN = { principal: 0, db: 0, client: undefined };
const sink: ApplySink = {
  wanted: () => true,
  transaction: () => {},
  result: (_origin, _incarnation, _sequence, outcome) => {
    if (outcome.kind === 'done') reply = outcome.result;
  },
  renewed: () => {},
};
/** Of the last command that was done. */
export let reply: unknown;
let index = 0;

/** Applies the commands as one entry of the leader's own; returns the microseconds of each. */
export function apply(rows: readonly (readonly string[])[]): number {
  return applyCommands(rows.map((words) => encodeWords(writer, ORIGIN, words)));
}

function applyCommands(commands: Uint8Array[], incarnation = 0): number {
  const entry: LogEntry = {
    kind: EntryKind.Commands,
    time: 1000 + index,
    wall: 1000 + index,
    renewals: [],
    runs: [{ origin: 1, incarnation, first: incarnation, commands }],
  };
  const before = process.cpuUsage();
  const startMs = performance.now();
  machine.begin(++index, 1, entry, sink);
  while (machine.next()) {
    // Each call is one transaction.
  }
  const passed = (performance.now() - startMs) * 1000;
  // The clock counts other processes too, and the time of this one its other threads.
  const { user, system } = process.cpuUsage(before);
  return Math.min(passed, user + system) / commands.length;
}

const hello = { member: 1, incarnation: 1, name: '', version: '', dataDirectory: 'bench' };
applyCommands([encodeHello({ ...hello, featureLevel: FEATURE_LEVEL, addresses: {} })], 1);
applyCommands([encodeRaiseFeatureLevel(FEATURE_LEVEL)]);
invariant(machine.featureLevel === FEATURE_LEVEL, 'the feature level was not raised');
