import { BinaryWriter, EntryKind, type LogEntry } from '@lockstep/model';
import { type ApplySink, createStateMachine } from '@lockstep/state-machine';
import { redisExtension } from '../src/index.ts';
import { encodeWords } from '../src/procedures/procedures.ts';

/**
 * What a lock with a time to live costs in memory, its owner of 36 bytes included.
 *   node --expose-gc --conditions=@lockstep/source --import tsx packages/adapter-redis/bench/locks.ts
 */
const LOCKS = Number(process.argv[2] ?? 200_000);
const PER_ENTRY = 100;

const machine = createStateMachine({
  extensions: [redisExtension],
  image: { set: () => {} },
  bootstrap: {
    clusterId: 1n,
    members: [{ id: 1, name: 'n1', etcdId: 1n, peerAddress: '127.0.0.1:2380' }],
    options: {},
    electionTimeoutMs: 1_000_000_000,
  },
});
const sink: ApplySink = {
  wanted: () => false,
  transaction: () => {},
  result: (_origin, _incarnation, _sequence, outcome) => {
    if (outcome.kind !== 'done') throw new Error(JSON.stringify(outcome));
  },
  renewed: () => {},
};
const writer = new BinaryWriter(4096);

function take(number: number): Uint8Array {
  const owner = `${number.toString(16).padStart(8, '0')}-3f1b-4c2e-9d7a-5b6c7d8e9f00`;
  const words = ['SET', `lock:order:${number}`, owner, 'NX', 'PX', String(1e8 + (number % 60_000))];
  return encodeWords(writer, { principal: 0, db: 0, client: undefined }, words);
}

/** Bytes held, by the heap and outside of it. */
function held(): number {
  globalThis.gc!();
  globalThis.gc!();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

function fill(from: number, to: number): void {
  for (let first = from; first < to; first += PER_ENTRY) {
    const index = machine.appliedIndex + 1;
    const commands = Array.from({ length: PER_ENTRY }, (_, i) => take(first + i));
    const entry: LogEntry = {
      kind: EntryKind.Commands,
      time: 1000 + index,
      wall: 1_800_000_000_000 + index,
      renewals: [],
      runs: [{ origin: 1, incarnation: 0, first: 0, commands }],
    };
    machine.begin(index, 1, entry, sink);
    while (machine.next()) {
      // Each call is one transaction.
    }
  }
}

// Code and tables that there are in any case.
fill(0, PER_ENTRY);
const before = held();
fill(PER_ENTRY, PER_ENTRY + LOCKS);
console.log(`${((held() - before) / LOCKS).toFixed(0)} bytes a lock`);
