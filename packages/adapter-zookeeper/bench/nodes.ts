import { BinaryWriter, EntryKind, fromByteString, LeaseKind, type LogEntry } from '@lockstep/model';
import {
  type ApplySink,
  type CheckpointSink,
  createStateMachine,
  encodeRaiseFeatureLevel,
  type StateMachine,
} from '@lockstep/state-machine';
import { changeCommand } from '../src/procedures/changes.ts';
import { zookeeperExtension } from '../src/procedures/extension.ts';
import { openSessionCommand } from '../src/procedures/sessions.ts';
import { OPEN_ACL } from '../src/state/acl.ts';
import { NodeMode, nodeCount } from '../src/state/tree.ts';
import { hello } from '../test/hello.ts';

/**
 * What a node costs at apply and in memory: nodes of 100 bytes, a thousand to a parent, created and
 * then loaded from their image.
 *   node --expose-gc --conditions=@lockstep/source --import tsx packages/adapter-zookeeper/bench/nodes.ts
 */
const NODES = Number(process.argv[2] ?? 200_000);
const PER_PARENT = 1000;
const SESSION = 5n;

/** Rows as they would be on disk: outside of the heap that is measured. */
class Rows implements CheckpointSink {
  readonly #rows = new Map<string, Uint8Array>();
  readonly isKeeping: boolean;

  constructor(isKeeping: boolean) {
    this.isKeeping = isKeeping;
  }

  set(prefix: string, key: string, value: Uint8Array | undefined): void {
    if (!this.isKeeping) return;
    if (value === undefined) this.#rows.delete(prefix + key);
    else this.#rows.set(prefix + key, value);
  }

  sorted(): { key: Uint8Array; value: Uint8Array }[] {
    const rows = [...this.#rows].sort(([a], [b]) => (a < b ? -1 : 1));
    return rows.map(([key, value]) => ({ key: fromByteString(key), value }));
  }
}

const bootstrap = {
  clusterId: 1n,
  members: [{ id: 1, name: 'n1', etcdId: 1n, peerAddress: '127.0.0.1:2380' }],
  options: {},
  electionTimeoutMs: 1_000_000_000,
};
const sink: ApplySink = {
  wanted: () => false,
  transaction: () => {},
  result: (_origin, _incarnation, _sequence, outcome) => {
    if (outcome.kind !== 'done') throw new Error(JSON.stringify(outcome));
  },
  renewed: () => {},
};

function make(image: CheckpointSink): StateMachine {
  return createStateMachine({ extensions: [zookeeperExtension], image, bootstrap });
}

/** Applies the commands in entries of a hundred. */
function fill(machine: StateMachine): number {
  let index = 0;
  const apply = (commands: Uint8Array[]): void => {
    const stamps = { time: 1000 + index, wall: 1_800_000_000_000 + index, renewals: [] };
    const runs = [{ origin: 1, incarnation: 0, first: 0, commands }];
    const entry: LogEntry = { kind: EntryKind.Commands, ...stamps, runs };
    machine.begin(++index, 1, entry, sink);
    while (machine.next()) {
      // Each call is one transaction.
    }
  };
  apply([hello()]);
  apply([encodeRaiseFeatureLevel(2)]);
  apply([openSessionCommand({ id: SESSION, timeoutMs: 1e9, password: new Uint8Array(16) })]);
  const lease = machine.leaseById(LeaseKind.ZooKeeper, SESSION)!;
  const identities = new BinaryWriter(1).varint(0).take();
  const data = Buffer.alloc(100, 'd');
  const create = (path: string): Uint8Array =>
    changeCommand({ lease: lease.handle, epoch: lease.epoch }, identities, {
      kind: 'create',
      refusal: 0,
      path,
      mode: NodeMode.Persistent,
      sequential: false,
      nameable: true,
      data,
      acl: OPEN_ACL,
      ttlMs: 0,
    });
  let applyMs = 0;
  for (let made = 0; made < NODES; made += 100) {
    const parent = `/p${Math.floor(made / PER_PARENT)}`;
    const rows = made % PER_PARENT === 0 ? [create(parent)] : [];
    for (let i = 0; i < 100; i++) {
      rows.push(create(`${parent}/node-${String((made + i) % PER_PARENT).padStart(10, '0')}`));
    }
    const startMs = cpuMs();
    apply(rows);
    applyMs += cpuMs() - startMs;
  }
  return applyMs;
}

/** What other work on the machine disturbs least. */
function cpuMs(): number {
  return process.cpuUsage().user / 1000;
}

/** Bytes held, by the heap and outside of it. */
function held(): number {
  globalThis.gc!();
  globalThis.gc!();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

const each = (bytes: number): string => `${(bytes / NODES).toFixed(0)} bytes a node`;
const micros = (ms: number): string => `${((ms * 1000) / NODES).toFixed(2)} µs each`;

/** The rows of a filled machine; the machine itself is let go. */
function imageRows(): { key: Uint8Array; value: Uint8Array }[] {
  const rows = new Rows(true);
  fill(make(rows));
  return rows.sorted();
}

function load(rows: { key: Uint8Array; value: Uint8Array }[]): StateMachine {
  const machine = make(new Rows(false));
  for (const { key, value } of rows) machine.load(key, value);
  machine.loaded();
  return machine;
}

let before = held();
const made = make(new Rows(false));
const applyMs = fill(made);
console.log(`created: ${each(held() - before)}, ${micros(applyMs)}`);
const image = imageRows();
before = held();
const startMs = cpuMs();
const loaded = load(image);
const loadMs = cpuMs() - startMs;
console.log(`loaded: ${each(held() - before)}, ${micros(loadMs)}`);
console.log(`${nodeCount(made)} and ${nodeCount(loaded)} nodes in ${image.length} rows`);
