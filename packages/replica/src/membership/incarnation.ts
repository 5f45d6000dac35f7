import {
  type ErrorCode,
  type FileError,
  type Incarnation,
  invariant,
  LockstepError,
  type MemberId,
  probe,
} from '@lockstep/model';
import type { Configuration } from '@lockstep/raft';
import type { CommandOutcome, HelloOutcome, StateMachine } from '@lockstep/state-machine';
import type { Host, Requests } from '../host.ts';
import { isMember } from './next-configuration.ts';

/** Hello outcomes that are permanent refusals. */
const REFUSALS = {
  'unknown-member': 'MEMBER_REMOVED',
  'other-directory': 'MEMBER_HAS_OTHER_DIRECTORY',
  'too-old': 'SOFTWARE_TOO_OLD',
} as const satisfies Record<Exclude<HelloOutcome, 'accepted' | 'old'>, ErrorCode>;

interface IncarnationHost extends Host, Requests {
  readonly machine: Pick<StateMachine, 'lastSequence'>;
  readonly configuration: Configuration;
  readonly membership: { readonly isRemoved: boolean; readonly isDismissed: boolean };
  readonly positions: {
    recorded(id: MemberId): Incarnation;
    checkIncarnation(recorded: Incarnation): void;
  };
}

/**
 * Opens this member's incarnation with a `hello`. When the cluster voids it, starts a new one,
 * and notifies the adapters so that they close the clients that relied on the old one.
 */
export class IncarnationKeeper {
  readonly #host: IncarnationHost;
  #renewing = false;
  /** The member's record is gone, but it votes until the configuration changes too. */
  #removed = false;
  #seen: Configuration | undefined;

  constructor(host: IncarnationHost) {
    this.#host = host;
  }

  get isRemoved(): boolean {
    return this.#removed;
  }

  /** False while a new incarnation is being written: a command that is numbered now is void. */
  get ready(): boolean {
    return !this.#renewing && !this.#removed;
  }

  /** Stops a removed member once the cluster no longer needs it. */
  afterIteration(): void {
    const { configuration, membership } = this.#host;
    // The tombstone precedes the configuration change, so checking on a change is enough.
    const tombstone = configuration !== this.#seen && membership.isRemoved;
    this.#seen = configuration;
    if (!tombstone && !membership.isDismissed && !(this.#removed && !this.#counts)) return;
    this.#host.fatal(new LockstepError('MEMBER_REMOVED'));
  }

  /** True while others may need this member's vote or log. */
  get #counts(): boolean {
    const { configuration, settings } = this.#host;
    return isMember(configuration, settings.member);
  }

  hello(): void {
    const { forwarder, options } = this.#host;
    const { incarnation } = forwarder;
    const waiter = {
      applied: (outcome: CommandOutcome) => this.#greeted(incarnation, outcome),
      // Fails only when the member stops or a newer incarnation takes over.
      failed: () => {},
    };
    // No deadline: no command of this member applies before its hello.
    const sequence = forwarder.submit(options.hello(incarnation), waiter, Number.POSITIVE_INFINITY);
    invariant(sequence === 1, 'a command precedes the hello of its incarnation');
    this.#host.wake();
  }

  #greeted(incarnation: Incarnation, outcome: CommandOutcome): void {
    const answer = outcome.kind === 'done' ? (outcome.result as HelloOutcome) : 'old';
    if (answer === 'accepted') return;
    if (answer === 'old') this.expired(incarnation);
    else if (answer === 'unknown-member' && this.#counts) this.#endCommands();
    else this.#host.fatal(new LockstepError(REFUSALS[answer]));
  }

  /** The member's record is gone for good, so resent commands would be voided endlessly. */
  #endCommands(): void {
    const { forwarder, renewals, subscribers } = this.#host;
    probe('removed member still votes');
    this.#removed = true;
    forwarder.end();
    renewals.abandon('NOT_READY', forwarder.incarnation);
    subscribers.changed();
  }

  /** The cluster has ended this incarnation, and no longer applies its commands. */
  expired(incarnation: Incarnation): void {
    const { forwarder, options } = this.#host;
    if (this.#renewing || this.#removed || incarnation !== forwarder.incarnation) return;
    const { positions, settings } = this.#host;
    positions.checkIncarnation(positions.recorded(settings.member));
    this.#renewing = true;
    probe('incarnation expired');
    options.log?.(`incarnation ${incarnation} of this member has expired; starting a new one`);
    options.directory.nextIncarnation((error, next) => this.#renewed(error, next));
  }

  /**
   * The ended incarnation applies nothing more, so its last sequence shows that no pending command
   * was applied.
   */
  get #mayResubmit(): boolean {
    const { machine, forwarder, settings } = this.#host;
    const last = machine.lastSequence(settings.member, forwarder.incarnation);
    return last > 0 && last < forwarder.pending.first;
  }

  #renewed(error: FileError | undefined, next: Incarnation): void {
    const host = this.#host;
    if (host.stopped) return;
    if (error !== undefined) {
      host.fatal(new Error(`incarnation cannot be written: ${error.message}`));
      return;
    }
    // Notified adapters may submit at once, and the hello must get the first sequence.
    const begin = (cleanUps: Uint8Array[]): void => {
      this.hello();
      if (cleanUps.length > 0) probe('clean-up outlives its incarnation');
      for (const command of cleanUps) host.forwarder.cleanUp(command);
    };
    const mayResubmit = this.#mayResubmit;
    if (mayResubmit) host.forwarder.reports.returnedMs = host.nowMs;
    host.forwarder.restart(next, begin, mayResubmit);
    this.#renewing = false;
    host.renewals.abandon('NOT_READY', next);
    host.subscribers.changed();
  }
}
