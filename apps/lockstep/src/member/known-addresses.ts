import type { MemberId, PeerAddress } from '@lockstep/model';
import type { InitialCluster } from './initial-cluster.ts';

interface Addressed {
  readonly id: MemberId;
  readonly peerAddress: string;
}

/** The members' peer addresses, which the peer port compares with the hosts in certificates. */
export class KnownAddresses {
  readonly #initial: InitialCluster;
  /** Addresses that peers report, for members that joined or moved while this one was away. */
  readonly #heard = new Map<MemberId, string>();

  constructor(initial: InitialCluster) {
    this.#initial = initial;
  }

  readonly heard = (members: readonly Addressed[]): void => {
    for (const { id, peerAddress } of members) {
      if (peerAddress !== '') this.#heard.set(id, peerAddress);
    }
  };

  /** A record overrides the initial list, except in an ensemble, where each server has its own. */
  all(records: readonly Addressed[], removed: readonly { id: MemberId }[]): PeerAddress[] {
    for (const { id, peerAddress } of records) {
      if (this.#heard.get(id) === peerAddress) this.#heard.delete(id);
    }
    const listed = this.#initial.members.filter(
      ({ id, peerAddress }) => peerAddress === '' || !records.some((record) => record.id === id),
    );
    return [
      ...records.map(({ id, peerAddress }) => ({ id, address: peerAddress })),
      ...listed.map(({ id, dialAddress }) => ({ id, address: dialAddress })),
      ...[...this.#heard].map(([id, address]) => ({ id, address })),
    ].filter(({ id }) => !removed.some((one) => one.id === id));
  }
}
