// Sends a member's large commands to the log, one after another and in parts, so that other
// clients' commands pass between them. The state machine's command-parts.ts joins the parts.
import { type Clock, LockstepError } from '@lockstep/model';
import type { Flow } from '@lockstep/replica';
import { encodePart } from '@lockstep/state-machine/internal';
import type { LoggedCall } from './call.ts';
import { PartSize } from './part-size.ts';

interface LargeCommand {
  readonly flow: Flow;
  readonly call: LoggedCall;
  /** For the scheduler. */
  readonly kind: string;
}

export class LargeCommands {
  readonly #clock: Clock;
  readonly #size = new PartSize();
  /** In the order of arrival. A connection starts no request behind a large one. */
  readonly #unsent = new Map<Flow, LargeCommand>();
  #current: LargeCommand | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(command: LargeCommand): void {
    this.#unsent.set(command.flow, command);
    if (this.#current === undefined) this.#startNext();
  }

  /** Whether the flow has a command whose last part is not submitted yet. */
  has(flow: Flow): boolean {
    return this.#unsent.has(flow);
  }

  /** Sends no further part of the flow's command. */
  forget(flow: Flow): void {
    this.#unsent.delete(flow);
    if (this.#current?.flow === flow) this.#startNext();
  }

  #startNext(): void {
    this.#current = this.#unsent.values().next().value;
    if (this.#current === undefined) return;
    this.#size.begin(this.#clock.monotonicMs());
    this.#send(this.#current, 0);
  }

  #send(large: LargeCommand, offset: number): void {
    const { flow, call, kind } = large;
    const [command, length] = [call.command!, this.#size.bytes];
    if (offset + length < command.length) {
      flow.write('redis part', length, () => this.#submitPart(large, offset, length));
      return;
    }
    flow.write(kind, command.length, () => {
      const last = offset === 0 ? command : encodePart(command, offset, length);
      call.sequence = flow.submit(last, call);
      this.forget(flow);
    });
  }

  #submitPart(large: LargeCommand, offset: number, length: number): void {
    const startMs = this.#clock.monotonicMs();
    large.flow.submit(encodePart(large.call.command!, offset, length), {
      applied: (outcome) => {
        if (this.#current !== large) return;
        this.#size.committed(this.#clock.monotonicMs() - startMs);
        if (outcome.kind === 'void') this.#failAll(new LockstepError('NO_LEADER'));
        else this.#send(large, offset + length);
      },
      failed: (error) => {
        if (this.#current !== large) return;
        // Whatever became of the part, the command was not applied.
        this.#failAll(error.code === 'UNKNOWN_OUTCOME' ? new LockstepError('NO_LEADER') : error);
      },
    });
  }

  /** The waiting commands fail too, or each would wait for the timeouts of all before it. */
  #failAll(error: LockstepError): void {
    const failed = [...this.#unsent.values()];
    this.#unsent.clear();
    this.#current = undefined;
    // STOPPING ends the session, so that a departed client's later commands do not apply.
    for (const { call } of failed)
      call.failed(call.isGone && !call.isReading ? new LockstepError('STOPPING') : error);
  }
}
