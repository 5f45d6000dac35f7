import { promisify } from 'node:util';
import { type Command, decodeCommand, decodeEntry } from '@lockstep/model';
import type { Entry } from '@lockstep/raft';
import { type ApplySink, createStateMachine, type VoidReason } from '@lockstep/state-machine';
import { DataDirectory, type LogStore, NodeFileSystem, openWal } from '@lockstep/storage';
import { EXTENSIONS } from '../../../../apps/lockstep/src/adapters/registry.ts';
import {
  configurationOf,
  parseInitialCluster,
} from '../../../../apps/lockstep/src/member/initial-cluster.ts';
import { nodeClock, nodeScheduler } from '../../../../apps/lockstep/src/member/node-ports.ts';

export interface AppliedLog {
  readonly commands: readonly Command[];
  /** The state hash after these commands. */
  readonly stateHash: string;
}

/** Commands that were resent or held up, and that apply skips or undoes. */
const SKIPPED: readonly VoidReason[] = [
  'duplicate',
  'gap',
  'old-incarnation',
  'empty',
  'overtaken',
];

/**
 * The commands in the write-ahead log of a stopped initial member, from index 1 to `last`. A fresh
 * state machine replays the entries, only to tell which commands apply skips.
 */
export async function readAppliedLog(dataDirectory: string, last: number): Promise<AppliedLog> {
  const files = new NodeFileSystem(dataDirectory);
  const { identity } = await promisify<DataDirectory>((done) => DataDirectory.open(files, done))();
  const { members: text, token } = identity.formation!;
  const { clusterId, members } = parseInitialCluster(text, token, identity.name);
  const bootstrap = { clusterId, members, options: {} };
  const machine = createStateMachine({ extensions: EXTENSIONS, image: { set() {} }, bootstrap });

  const commands: Command[] = [];
  let unanswered: Uint8Array[] = [];
  const sink: ApplySink = {
    wanted: () => false,
    transaction() {},
    renewed() {},
    result(_origin, _incarnation, _sequence, outcome) {
      const command = unanswered.shift()!;
      if (outcome.kind === 'done') commands.push(decodeCommand(command));
      else if (!SKIPPED.includes(outcome.reason)) throw new Error(`void: ${outcome.reason}`);
    },
  };
  for (const { index, term, data } of await readEntries(files, identity, members, last)) {
    const entry = decodeEntry(data);
    unanswered = entry.runs.flatMap((run) => run.commands);
    machine.begin(index, term, entry, sink);
    while (machine.next());
  }
  return { commands, stateHash: machine.stateHash() };
}

async function readEntries(
  files: NodeFileSystem,
  identity: DataDirectory['identity'],
  members: Parameters<typeof configurationOf>[0],
  last: number,
): Promise<readonly Entry[]> {
  // With a cache for the whole log, no read is pending.
  const open = openWal(files, {
    scheduler: nodeScheduler,
    clock: nodeClock,
    cacheBytesMax: 2 ** 30,
  });
  const log = await new Promise<LogStore>((resolve, reject) => {
    const handlers = { failed: reject, available() {}, space() {} };
    open(identity, configurationOf(members), handlers, (error, opened) =>
      error === undefined ? resolve(opened) : reject(error),
    );
  });
  try {
    const entries = log.entries(1, last + 1, Number.POSITIVE_INFINITY);
    if (typeof entries === 'string') throw new Error(`the log of ${identity.name} is ${entries}`);
    return entries;
  } finally {
    await new Promise((closed) => log.close(closed));
  }
}
