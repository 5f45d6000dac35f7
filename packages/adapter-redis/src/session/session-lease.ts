import { LeaseKind, probe, type Timer } from '@lockstep/model';
import { ELECTION_TIMEOUT_OPTION, type Lease } from '@lockstep/state-machine';
import type { ServerContext } from '../local/client-session.ts';
import { sessionLockTtl } from '../state/lock-session.ts';
import { LeaseKeeper } from './lease-keeper.ts';

const RENEWALS_PER_TTL = 3;
/** Often enough that what is left of the member's lease outlasts an election. */
const MEMBER_RENEWALS_PER_TTL = 15;
const CONFIRMATION_MS_MAX = 5000;

interface Connection {
  readonly id: number;
  readonly closed: boolean;
  destroy(): void;
}

/** SESSION locks also end with their member's lease, so it is renewed here while there are any. */
export class MemberLease {
  readonly #server: ServerContext;
  readonly #users = new Set<SessionLease>();
  /** The sessions that wait for a renewal. */
  readonly unconfirmed = new Set<SessionLease>();
  #keeper: LeaseKeeper | undefined;

  constructor(server: ServerContext) {
    this.#server = server;
  }

  /** Cluster time stands still while the only member does, so its leases cannot pass unnoticed. */
  get isAlone(): boolean {
    return this.#server.replica.state.members().length === 1;
  }

  get safeUntilMs(): number {
    return this.#keeper?.safeUntilMs ?? Number.NEGATIVE_INFINITY;
  }

  add(user: SessionLease, sentMs: number): void {
    const { replica, clock } = this.#server;
    this.#users.add(user);
    this.#keeper ??= new LeaseKeeper({
      replica,
      clock,
      renewalsPerTtl: MEMBER_RENEWALS_PER_TTL,
      find: () => replica.state.leaseById(LeaseKind.Member, BigInt(replica.member)),
      changed: () => {
        for (const lease of [...this.unconfirmed]) lease.check();
      },
    });
    this.#keeper.confirm(sentMs);
  }

  delete(user: SessionLease): void {
    this.#users.delete(user);
    this.unconfirmed.delete(user);
    if (this.#users.size > 0) return;
    this.#keeper?.stop();
    this.#keeper = undefined;
  }
}

/**
 * Renews the lease of a connection's SESSION locks. Their holder learns of a loss only by the end
 * of its connection, so the connection is closed before the locks can pass to another client.
 */
export class SessionLease {
  readonly #server: ServerContext;
  readonly #member: MemberLease;
  readonly #connection: Connection;
  readonly #id: bigint;
  #keeper: LeaseKeeper | undefined;
  #timer: Timer | undefined;
  /** Set if the lease was opened by a command so old that the lease may have ended since. */
  #withheld: (() => void)[] | undefined;

  constructor(server: ServerContext, member: MemberLease, connection: Connection) {
    this.#server = server;
    this.#member = member;
    this.#connection = connection;
    this.#id = BigInt(connection.id);
  }

  get wasOpened(): boolean {
    return this.#keeper !== undefined;
  }

  get isUnconfirmed(): boolean {
    return this.#withheld !== undefined;
  }

  whenConfirmed(send: () => void): void {
    this.#withheld!.push(send);
  }

  /** Starts renewing if the command that was submitted at `sentMs` has opened a lease. */
  adopt(sentMs: number): void {
    if (this.#keeper === undefined && this.#find() !== undefined) this.#keep(sentMs);
  }

  #find(): Lease | undefined {
    return this.#server.replica.state.leaseById(LeaseKind.RedisConnection, this.#id);
  }

  #keep(sentMs: number): void {
    const { replica, clock } = this.#server;
    const connection = this.#connection;
    if (connection.closed) {
      this.#server.endConnection(connection.id);
      return;
    }
    this.#keeper = new LeaseKeeper({
      replica,
      clock,
      renewalsPerTtl: RENEWALS_PER_TTL,
      find: () => this.#find(),
      changed: (isAlive) => (isAlive ? this.check() : connection.destroy()),
    });
    this.#keeper.confirm(sentMs);
    this.#member.add(this, sentMs);
    this.#member.unconfirmed.add(this);
    this.#withheld = [];
    this.#timer = clock.setTimer(CONFIRMATION_MS_MAX, () => connection.destroy());
    this.check();
  }

  /** Sends the withheld replies, or closes the connection, if it is time for that. */
  check(): void {
    const { replica, clock } = this.#server;
    const { isAlone, safeUntilMs } = this.#member;
    const leftMs = Math.min(this.#keeper!.safeUntilMs, safeUntilMs) - clock.monotonicMs();
    const withheld = this.#withheld;
    // A grant waits until its connection can outlast the next renewal.
    const neededMs =
      Math.min(
        replica.state.option(ELECTION_TIMEOUT_OPTION),
        replica.state.option(sessionLockTtl),
      ) / 2;
    if (withheld !== undefined && leftMs < neededMs && !isAlone) return;
    this.#timer?.cancel();
    this.#withheld = undefined;
    this.#member.unconfirmed.delete(this);
    if (leftMs <= 0 && !isAlone) probe('holder of an unrenewed session disconnected');
    if (leftMs > 0) this.#timer = clock.setTimer(Math.ceil(leftMs), () => this.check());
    else if (!isAlone) this.#connection.destroy();
    for (const send of withheld ?? []) send();
  }

  /** Releases the locks of a connection that has closed. */
  end(): void {
    if (this.#keeper === undefined) return;
    this.#keeper.stop();
    this.#timer?.cancel();
    this.#member.delete(this);
    this.#server.endConnection(this.#connection.id);
  }
}
