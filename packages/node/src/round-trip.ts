// For a program's tests: checks that a restored state behaves like the one that was saved.
import { inspect } from 'node:util';
import { check, NodeError } from './errors.ts';
import {
  applyAll,
  chunksOf,
  hashOf,
  INCOMPARABLE,
  restoreFrom,
  WHY_INCOMPARABLE,
} from './machine.ts';
import type { Chunk, StateMachine } from './options.ts';

/** A longer list of commands gets this many snapshots, so that the time stays linear. */
const SNAPSHOTS_MAX = 32;
const WHOLE = { depth: null, maxArrayLength: null, maxStringLength: null, sorted: true };

interface Saved {
  readonly chunks: readonly Buffer[];
  readonly hash: string;
}

/**
 * Takes snapshots between the commands, and restores each into an empty and into a used state.
 * Rejects unless the remaining commands then give the same results and the same state.
 */
export async function checkRoundTrip(
  create: () => StateMachine<unknown>,
  commands: readonly Chunk[],
): Promise<void> {
  const isCommand = (one: unknown): boolean => typeof one === 'string' || one instanceof Uint8Array;
  check(typeof create === 'function', 'create must be a function that returns a state machine');
  check(
    Array.isArray(commands) && commands.length > 0 && commands.every(isCommand),
    'commands must be an array of at least one string or Uint8Array',
  );
  // A result may be a part of the state, so it is printed before the next command changes it.
  const run = (machine: StateMachine<unknown>, i: number): string =>
    inspect(applyAll(machine, [Buffer.from(commands[i]!)], () => `commands[${i}]`)[0], WHOLE);

  const original = create();
  const step = Math.ceil(commands.length / SNAPSHOTS_MAX);
  const saved = new Map([[0, await save(original)]]);
  const results: string[] = [];
  while (results.length < commands.length) {
    const count = results.push(run(original, results.length));
    if (count % step === 0 || count === commands.length) saved.set(count, await save(original));
  }

  /** Continues as the original did after `from` commands. */
  const follow = async (machine: StateMachine<unknown>, from: number, how: string) => {
    for (let count = from; count <= commands.length; count++) {
      const isCompared = count === from || count === commands.length;
      if (isCompared && (await hashOf(machine)) !== saved.get(count)!.hash) {
        throw new NodeError('STATE_MACHINE', `${how}, the state after ${count} commands differs`);
      }
      const result = count < commands.length ? run(machine, count) : undefined;
      if (result === results[count]) continue;
      const found = `commands[${count}] gives ${result} instead of ${results[count]}`;
      throw new NodeError('STATE_MACHINE', `${how}, ${found}`);
    }
  };
  const used = create();
  await follow(used, 0, 'create must return a new state, and apply be deterministic: in a new run');
  for (const [count, { chunks }] of saved) {
    for (const machine of [create(), used]) {
      await restoreFrom(machine, copiesOf(chunks));
      const target = machine === used ? 'a used' : 'an empty';
      await follow(machine, count, `with the snapshot of ${count} commands in ${target} state`);
    }
  }
}

async function save(machine: StateMachine<unknown>): Promise<Saved> {
  const chunks: Buffer[] = [];
  for await (const chunk of chunksOf(machine)) chunks.push(Buffer.from(chunk));
  const hash = await hashOf(machine);
  if (hash === INCOMPARABLE) throw new NodeError('STATE_MACHINE', WHY_INCOMPARABLE);
  return { chunks, hash };
}

async function* copiesOf(chunks: readonly Buffer[]): AsyncGenerator<Buffer> {
  for (const chunk of chunks) yield Buffer.from(chunk);
}
