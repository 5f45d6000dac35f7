import type { Message, RaftConfig, TraceEvent, TraceName } from './contract.ts';
import type { Core } from './core.ts';

/** Reports events to `RaftConfig.trace`. Callers use `?.`, so that nothing is built without one. */
export class Tracer {
  readonly #core: Core;
  readonly #sink: NonNullable<RaftConfig['trace']>;

  constructor(core: Core, sink: NonNullable<RaftConfig['trace']>) {
    this.#core = core;
    this.#sink = sink;
  }

  event(name: TraceName, message?: Message): void {
    const { id, role, term, vote, log, membership } = this.#core;
    this.#sink({
      name,
      member: id,
      role,
      term,
      vote,
      commit: log.commit,
      lastIndex: log.lastIndex,
      configuration: membership.configuration,
      message: message === undefined ? undefined : plain(message),
    });
  }
}

function plain(message: Message): TraceEvent['message'] {
  if (message.kind !== 'append') return message;
  return { ...message, entries: message.entries.length };
}
