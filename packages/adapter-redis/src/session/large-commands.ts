// Sends a member's large commands to the log, one after another and in parts, so that other
// clients' commands pass between them. The state machine's command-parts.ts joins the parts.
import { type Clock, LockstepError } from '@lockstep/model';
import type { Estimate, Flow, Replica } from '@lockstep/replica';
import { encodePart } from '@lockstep/state-machine';
import { partBytesMax } from '../state/request-limits.ts';
import type { LoggedCall } from './call.ts';
import { PartSize } from './part-size.ts';

/** What the scheduler needs to know of the whole command. */
export interface Cost {
  readonly kind: string;
  readonly estimate: Estimate;
}

interface LargeCommand extends Cost {
  readonly flow: Flow;
  readonly call: LoggedCall;
}

const BY_REPLICA = new WeakMap<object, LargeCommands>();

export class LargeCommands {
  readonly #clock: Clock;
  readonly #replica: Pick<Replica, 'state'>;
  readonly #size = new PartSize();
  /** In the order of arrival. A connection starts no request behind a large one. */
  readonly #unsent = new Map<Flow, LargeCommand>();
  #current: LargeCommand | undefined;

  /** The state keeps one command's parts for each member, so a replica's servers share a queue. */
  static of(replica: Pick<Replica, 'state'>, clock: Clock): LargeCommands {
    const shared = BY_REPLICA.get(replica) ?? new LargeCommands(clock, replica);
    BY_REPLICA.set(replica, shared);
    return shared;
  }

  private constructor(clock: Clock, replica: Pick<Replica, 'state'>) {
    this.#replica = replica;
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

  /** An earlier command of the flow was lost. */
  fail(flow: Flow): void {
    const large = this.#unsent.get(flow);
    this.forget(flow);
    large?.call.failed(new LockstepError('NO_LEADER'));
  }

  #startNext(): void {
    this.#current = this.#unsent.values().next().value;
    if (this.#current === undefined) return;
    this.#size.begin(this.#clock.monotonicMs());
    this.#send(this.#current, 0);
  }

  #send(large: LargeCommand, offset: number): void {
    const length = Math.min(this.#size.bytes, partBytesMax(this.#replica.state));
    if (offset + length < large.call.command!.length) {
      large.flow.write('redis part', length, () => this.#submitPart(large, offset, length));
      return;
    }
    this.#sendLast(large, offset);
  }

  #sendLast(large: LargeCommand, offset: number): void {
    const { flow, call, kind, estimate } = large;
    const command = call.command!;
    const submit = (): void => {
      if (this.#current !== large) return;
      const last = offset === 0 ? command : encodePart(command, offset, command.length - offset);
      call.sequence = flow.submit(last, call);
      this.forget(flow);
    };
    flow.write(kind, command.length, submit, () => estimate);
  }

  #submitPart(large: LargeCommand, offset: number, length: number): void {
    if (this.#current !== large) return;
    const startMs = this.#clock.monotonicMs();
    large.flow.submit(encodePart(large.call.command!, offset, length), {
      // A part has no effect of its own, so only the last one is judged by its client's state.
      caller: {
        isGone: false,
        get outlivesIncarnation(): boolean {
          return large.call.outlivesIncarnation && !large.call.isGone;
        },
      },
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
