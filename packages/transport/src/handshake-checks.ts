import type { MemberId } from '@lockstep/model';
import type { Handshake } from './handshake.ts';

/** How long a member is refused after it sends a malformed frame. */
const RESET_REST_MS = 1000;

/**
 * Returns why a member with the right cluster and ids is refused, or undefined to accept it.
 * `isPeer` is true if `setPeers` named the member.
 */
export type Verify = (theirs: Handshake, isPeer: boolean) => string | undefined;

/** What the mesh knows about the other member when its handshake arrives. */
export interface PeerContext {
  /** `setPeers` named the member. */
  readonly isPeer: boolean;
  /** This side opened the socket. */
  readonly dialled: boolean;
  /** This side has an outgoing socket to the member on this channel, open or in its handshake. */
  readonly holdsOwn: boolean;
  /** That socket has finished its handshake. */
  readonly isOwnOpen: boolean;
}

/** Decides which handshakes are accepted. */
export class Admission {
  readonly #member: MemberId;
  readonly #verify: Verify;
  /**
   * The newest handshake of each member and channel. Older ones are replays, or come from a data
   * directory that was rolled back. Entries outlive the peer, whose address may change.
   */
  readonly #newest = new Map<string, Pick<Handshake, 'incarnation' | 'link'>>();
  readonly #restsUntilMs = new Map<MemberId, number>();

  /** By default, accepts exactly the members that `setPeers` named. */
  constructor(member: MemberId, verify: Verify = unknownRefusal) {
    this.#member = member;
    this.#verify = verify;
  }

  /** Why the handshake is refused; undefined if it is accepted. */
  refusal(
    theirs: Handshake,
    { isPeer, dialled, holdsOwn, isOwnOpen }: PeerContext,
  ): string | undefined {
    const { member, incarnation, link } = theirs;
    // A peer that was removed during its handshake must not return as a guest.
    const gone = dialled && !isPeer;
    const why = gone ? unknownRefusal(theirs, false) : this.#verify(theirs, isPeer);
    if (why !== undefined) return why;
    if (this.restMs(member) > 0) {
      return `member ${member} recently sent a malformed frame`;
    }
    const newest = this.#newest.get(`${member} ${theirs.channel}`);
    const last = newest?.incarnation ?? incarnation;
    if (incarnation < last) {
      return `incarnation ${incarnation} of member ${member} is older than ${last}`;
    }
    // If both sides connect at once, keep the smaller id's connection, or each could close the
    // other's. A new incarnation proves that an open connection is dead.
    const isOwnDead = isOwnOpen && incarnation > last;
    if (holdsOwn && !isOwnDead && !dialled && member > this.#member) {
      return `member ${this.#member} already has an outgoing connection`;
    }
    if (newest === undefined || incarnation > last || link > newest.link) return undefined;
    return 'a newer connection is open';
  }

  settled({ member, channel, incarnation, link }: Handshake): void {
    this.#newest.set(`${member} ${channel}`, { incarnation, link });
  }

  /** Call when a guest is removed, so that the maps stay bounded. */
  forget(member: MemberId): void {
    for (const channel of ['control', 'bulk']) this.#newest.delete(`${member} ${channel}`);
    this.#restsUntilMs.delete(member);
  }

  /** How much longer the member is refused after a malformed frame. */
  restMs(member: MemberId): number {
    return Math.max(0, (this.#restsUntilMs.get(member) ?? 0) - performance.now());
  }

  rest(member: MemberId): void {
    this.#restsUntilMs.set(member, performance.now() + RESET_REST_MS);
  }

  /** Checks a connected member again: more may be known now than at its handshake. */
  objection(theirs: Handshake, isPeer: boolean): string | undefined {
    return this.#verify(theirs, isPeer);
  }
}

function unknownRefusal({ member }: Handshake, isPeer: boolean): string | undefined {
  return isPeer ? undefined : `member ${member} is not known here`;
}
