import type { ByteString } from '@lockstep/model';
import type { StateReader } from '@lockstep/state-machine';
import { resolveCommand } from '../commands/command-table.ts';
import { type CommandSpec, hasFlag } from '../state/command.ts';
import { keysOf } from '../state/command-keys.ts';
import { DOOR, type ReadEvent } from '../state/notification.ts';
import type { Reply } from '../wire/reply.ts';
import { CommandExecution, type ExecutionOptions } from './execution.ts';

/** Members of the first release know no mark for a client that tracks. */
export const TRACKED_LEVEL = 2;

/** For CLIENT TRACKING: tells the keys of each read, also of those that a script calls. */
export class TrackedExecution extends CommandExecution {
  readonly #tell: (keys: readonly ByteString[]) => void;

  constructor(options: ExecutionOptions, tell: (keys: readonly ByteString[]) => void) {
    super(options);
    this.#tell = tell;
  }

  override perform(spec: CommandSpec, argv: readonly ByteString[]): Reply {
    const reply = super.perform(spec, argv);
    // WATCH and scripts name keys that they need not read.
    if (hasFlag(spec, 'readonly') && !hasFlag(spec, 'noscript')) {
      this.#tell(keysOf(spec, argv, (words) => this.resolve(words)) ?? []);
    }
    return reply;
  }
}

/** Where the log does not tell: a script is taken to read what it has declared. */
export function declaredReads(
  { featureLevel }: StateReader,
  spec: CommandSpec,
  argv: readonly ByteString[],
): readonly ByteString[] {
  const reads = hasFlag(spec, 'noscript') ? spec.keysOf !== undefined : hasFlag(spec, 'readonly');
  return reads ? (keysOf(spec, argv, (words) => resolveCommand(words, featureLevel)) ?? []) : [];
}

/** In the log tracked reads are events, and so in order with what their transaction changes. */
export function loggedExecution(options: ExecutionOptions): CommandExecution {
  return options.client?.tracked === true ? emitting(options) : new CommandExecution(options);
}

function emitting(options: ExecutionOptions): CommandExecution {
  return new TrackedExecution(options, (keys) => {
    const event: ReadEvent = { kind: 'read', connection: options.client!.id, keys };
    options.tx!.emit(DOOR, event);
  });
}
