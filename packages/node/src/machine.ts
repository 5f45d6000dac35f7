// Calls the user's functions, and turns what they do wrong into errors.
import { createHash } from 'node:crypto';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { serialize } from 'node:v8';
import { wrapped } from './errors.ts';
import type { StateMachine } from './options.ts';

type Machine = StateMachine<unknown>;

/** Hashing yields to the event loop between chunks after this long. */
const SLICE_MS = 5;
const V8_HEADER = serialize(null).subarray(0, 2);

/** The hash of a state whose snapshot cannot show whether it equals another. */
export const INCOMPARABLE = 'v8';
export const WHY_INCOMPARABLE =
  'states cannot be compared, because v8.serialize encodes equal ones differently; pass digest';

/** `place` names the commands in an error. */
export function applyAll(
  machine: Machine,
  commands: readonly Buffer[],
  place: () => string,
): unknown[] {
  try {
    return commands.map((command) => {
      const result = machine.apply(command);
      if (result instanceof Promise) throw new Error('it returned a promise');
      return result;
    });
  } catch (error) {
    throw wrapped('STATE_MACHINE', `apply failed in ${place()}`, error);
  }
}

/** Calls `isRead` as soon as the state may change again. A chunk is valid until the next one. */
export async function* chunksOf(
  machine: Machine,
  isRead = (): void => {},
): AsyncGenerator<Uint8Array> {
  try {
    const state = machine.snapshot();
    if (state instanceof Promise) throw new Error('it returned a promise; use an async generator');
    // An iterator reads the state bit by bit. Bytes may be the state itself, so they are copied.
    if (typeof state === 'string' || state instanceof Uint8Array || Array.isArray(state)) {
      const copies = [state].flat().map(copyOf);
      isRead();
      for (const chunk of copies) yield bytesOf(chunk);
    } else {
      for await (const chunk of state) yield bytesOf(chunk);
      isRead();
    }
  } catch (error) {
    throw wrapped('STATE_MACHINE', 'snapshot failed', error);
  }
}

function copyOf(chunk: unknown): unknown {
  return chunk instanceof Uint8Array ? Buffer.from(chunk) : chunk;
}

function bytesOf(chunk: unknown): Uint8Array {
  if (chunk instanceof Uint8Array) return chunk;
  if (typeof chunk === 'string') return Buffer.from(chunk);
  throw new Error(`a chunk is of type ${typeof chunk}, not text or bytes`);
}

export async function restoreFrom(machine: Machine, chunks: AsyncGenerator<Buffer>): Promise<void> {
  try {
    await machine.restore(chunks);
    // A `restore` that forgets to await would otherwise go on with a part of the state.
    if (!(await chunks.next()).done) throw new Error('it returned before it had read all chunks');
  } catch (error) {
    throw wrapped('STATE_MACHINE', 'restore failed', error);
  } finally {
    await chunks.return(undefined);
  }
}

/** The name of the function that was used, a space, and a hash of what it gave. */
export async function hashOf(machine: Machine, isRead = (): void => {}): Promise<string> {
  const hash = createHash('sha256');
  if (machine.digest !== undefined) {
    try {
      hash.update(machine.digest());
    } catch (error) {
      throw wrapped('STATE_MACHINE', 'digest failed', error);
    }
    isRead();
    return `digest ${hash.digest('base64')}`;
  }
  let endMs = performance.now() + SLICE_MS;
  let isV8 = false;
  for await (const chunk of chunksOf(machine, isRead)) {
    isV8 ||= chunk[0] === V8_HEADER[0] && chunk[1] === V8_HEADER[1];
    // Boundaries do not count, because those of a byte stream depend on timing.
    hash.update(chunk);
    if (performance.now() < endMs) continue;
    await nextTurn();
    endMs = performance.now() + SLICE_MS;
  }
  return isV8 ? INCOMPARABLE : `snapshot ${hash.digest('base64')}`;
}
