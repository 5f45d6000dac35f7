import type { ByteString } from '@lockstep/model';
import type { StateReader } from '@lockstep/state-machine';
import { resolveCommand } from '../commands/command-table.ts';
import { type CommandSpec, hasFlag, readsItsKeys } from '../state/command.ts';
import { keysOf } from '../state/command-keys.ts';
import { REDIS_PROTOCOL, type ReadEvent } from '../state/notification.ts';
import type { Reply } from '../wire/reply.ts';
import { CommandExecution, type ExecutionOptions } from './execution.ts';

/** Reports the keys of each read for CLIENT TRACKING, including reads inside scripts. */
export class TrackedExecution extends CommandExecution {
  readonly #notify: (keys: readonly ByteString[]) => void;

  constructor(options: ExecutionOptions, notify: (keys: readonly ByteString[]) => void) {
    super(options);
    this.#notify = notify;
  }

  override perform(spec: CommandSpec, argv: readonly ByteString[]): Reply {
    const reply = super.perform(spec, argv);
    if (readsItsKeys(spec)) {
      this.#notify(keysOf(spec, argv, (words) => this.resolve(words)) ?? []);
    }
    return reply;
  }
}

/** The keys to track without `read` events. A script is assumed to read its declared keys. */
export function declaredReads(
  { featureLevel }: StateReader,
  spec: CommandSpec,
  argv: readonly ByteString[],
): readonly ByteString[] {
  const reads = hasFlag(spec, 'noscript') ? spec.keysOf !== undefined : hasFlag(spec, 'readonly');
  return reads ? (keysOf(spec, argv, (words) => resolveCommand(words, featureLevel)) ?? []) : [];
}

/** A state machine runs one command at a time, so all of them use one object. */
const reused = new WeakMap<StateReader, CommandExecution>();

/**
 * The execution is valid until the next call. Tracked reads become events, which orders them with
 * the transaction's changes.
 */
export function loggedExecution(options: ExecutionOptions): CommandExecution {
  if (options.client?.tracked === true) return emitting(options);
  const execution = reused.get(options.reader)?.begin(options);
  if (execution !== undefined) return execution;
  const first = new CommandExecution(options);
  reused.set(options.reader, first);
  return first;
}

function emitting(options: ExecutionOptions): CommandExecution {
  return new TrackedExecution(options, (keys) => {
    const event: ReadEvent = { kind: 'read', connection: options.client!.id, keys };
    options.tx!.emit(REDIS_PROTOCOL, event);
  });
}
