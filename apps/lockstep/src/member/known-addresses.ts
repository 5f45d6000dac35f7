import type { MemberId, PeerAddress } from '@lockstep/model';
import type { Formation } from './formation.ts';

interface Addressed {
  readonly id: MemberId;
  readonly peerAddress: string;
}

/** Where members are, for the peer port to compare with the hosts that certificates name. */
export class KnownAddresses {
  readonly #formation: Formation;
  /** Of members that joined or moved while this one was away, as its peers describe them. */
  readonly #heard = new Map<MemberId, string>();

  constructor(formation: Formation) {
    this.#formation = formation;
  }

  readonly heard = (members: readonly Addressed[]): void => {
    for (const { id, peerAddress } of members) {
      if (peerAddress !== '') this.#heard.set(id, peerAddress);
    }
  };

  /** A record replaces what was listed, except in an ensemble: each server has its own list. */
  all(records: readonly Addressed[], removed: readonly { id: MemberId }[]): PeerAddress[] {
    for (const { id, peerAddress } of records) {
      if (this.#heard.get(id) === peerAddress) this.#heard.delete(id);
    }
    const listed = this.#formation.members.filter(
      ({ id, peerAddress }) => peerAddress === '' || !records.some((record) => record.id === id),
    );
    return [
      ...records.map(({ id, peerAddress }) => ({ id, address: peerAddress })),
      ...listed.map(({ id, dialAddress }) => ({ id, address: dialAddress })),
      ...[...this.#heard].map(([id, address]) => ({ id, address })),
    ].filter(({ id }) => !removed.some((one) => one.id === id));
  }
}
