// Sends a member's large commands to the log, one after another and in parts, so that other
// clients' commands pass between them. The state machine's command-parts.ts joins the parts.
//
// After a slow large command, the next last part waits. Suppose that a large DEL takes 3 s here,
// and 4 s at a slower member, which only then forwards its clients' renewals. Without a rest they
// would land behind the next large command, and wait for 8 s. A slow script with under
// 256 KiB of arguments causes no rest, or a loop of them would starve the large commands.
import { type Clock, LockstepError, type Timer } from '@lockstep/model';
import type { Flow, Replica } from '@lockstep/replica';
import { encodePart } from '@lockstep/state-machine/internal';
import type { LoggedCall } from './call.ts';
import { PartSize } from './part-size.ts';

/** A rest lasts this many times as long as the transaction before it. */
const REST_FACTOR = 2;
/** Some libraries wait only 3 s for a reply. */
const REST_MS_MAX = 2000;

interface LargeCommand {
  readonly flow: Flow;
  readonly call: LoggedCall;
  /** For the scheduler. */
  readonly kind: string;
}

const BY_REPLICA = new WeakMap<object, LargeCommands>();

export class LargeCommands {
  readonly #clock: Clock;
  readonly #replica: Pick<Replica, 'applying'>;
  readonly #size = new PartSize();
  /** In the order of arrival. A connection starts no request behind a large one. */
  readonly #unsent = new Map<Flow, LargeCommand>();
  #current: LargeCommand | undefined;
  #rest: Timer | undefined;

  /** The state keeps one command's parts for each member, so a replica's servers share a queue. */
  static of(replica: Pick<Replica, 'applying'>, clock: Clock): LargeCommands {
    const shared = BY_REPLICA.get(replica) ?? new LargeCommands(clock, replica);
    BY_REPLICA.set(replica, shared);
    return shared;
  }

  private constructor(clock: Clock, replica: Pick<Replica, 'applying'>) {
    this.#clock = clock;
    this.#replica = replica;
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
    this.#rest?.cancel();
    this.#current = this.#unsent.values().next().value;
    if (this.#current === undefined) return;
    this.#size.begin(this.#clock.monotonicMs());
    this.#send(this.#current, 0);
  }

  #send(large: LargeCommand, offset: number): void {
    const length = this.#size.bytes;
    if (offset + length < large.call.command!.length) {
      large.flow.write('redis part', length, () => this.#submitPart(large, offset, length));
      return;
    }
    const restMs = this.#restLeftMs();
    if (restMs > 0) this.#rest = this.#clock.setTimer(restMs, () => this.#sendLast(large, offset));
    else this.#sendLast(large, offset);
  }

  #restLeftMs(): number {
    const last = this.#replica.applying?.lastLong?.();
    if (last === undefined) return 0;
    const restMs = Math.min(REST_MS_MAX, REST_FACTOR * last.tookMs);
    return last.endedMs + restMs - this.#clock.monotonicMs();
  }

  #sendLast({ flow, call, kind }: LargeCommand, offset: number): void {
    const command = call.command!;
    flow.write(kind, command.length, () => {
      const last = offset === 0 ? command : encodePart(command, offset, command.length - offset);
      call.sequence = flow.submit(last, call);
      this.forget(flow);
    });
  }

  #submitPart(large: LargeCommand, offset: number, length: number): void {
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
