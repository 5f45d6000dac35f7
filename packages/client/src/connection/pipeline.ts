import { PIPELINE, type PipelineRequest, type TxnRequest, type TxnResponse } from '../etcd.ts';
import type { Channel, Metadata, Stream } from './channel.ts';
import { type Outcome, status } from './failure.ts';

/** Lockstep's stream of transactions. etcd does not offer it. */
export class Pipeline {
  state: 'opening' | 'open' | 'ended' | 'not-offered' = 'opening';
  /** Resolves when the state is no longer `opening`. */
  readonly opened: Promise<void>;
  readonly #stream: Stream<PipelineRequest>;
  readonly #pending = new Map<number, (outcome: Outcome<TxnResponse>) => void>();
  #lastId = 0;

  constructor(channel: Channel, metadata: Metadata, onOffer: (keysPerLease: number) => void) {
    let onOpened: () => void;
    this.opened = new Promise((resolve) => {
      onOpened = resolve;
    });
    this.#stream = channel.open(PIPELINE, metadata, {
      onReply: ({ id, txn, code, details, keysPerLease }) => {
        if (this.state === 'opening') onOpened();
        this.state = 'open';
        onOffer(keysPerLease);
        this.#pending.get(id)?.(txn ? { reply: txn } : { failure: { code, details } });
        this.#pending.delete(id);
      },
      onEnd: ({ code, details }) => {
        this.state = code === status.UNIMPLEMENTED ? 'not-offered' : 'ended';
        if (this.state === 'not-offered') onOffer(0);
        onOpened();
        this.#failAll(details);
      },
    });
  }

  send(txn: TxnRequest, done: (outcome: Outcome<TxnResponse>) => void): void {
    this.#lastId = (this.#lastId % 2 ** 30) + 1;
    this.#pending.set(this.#lastId, done);
    this.#stream.write({ id: this.#lastId, txn });
  }

  /** The member then withdraws the transactions that it has not proposed. */
  cancel(): void {
    this.state = 'ended';
    this.#stream.cancel();
    this.#failAll('the client left this member');
  }

  /** Whatever ended the stream, even "no leader", its transactions may have been proposed. */
  #failAll(details: string): void {
    const failure = { code: status.UNAVAILABLE, details, isUnsent: false };
    for (const done of this.#pending.values()) done({ failure });
    this.#pending.clear();
  }
}
