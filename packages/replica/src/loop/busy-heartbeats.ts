import type { Clock, MemberId, Network } from '@lockstep/model';
import { watchWork } from '@lockstep/model/internal';
import type { Raft } from '@lockstep/raft';
import { encodeFrame, type PeerMessage } from '@lockstep/transport';
import type { StallMeter } from '../leader/stall-meter.ts';
import type { Settings } from '../options.ts';

interface Host {
  readonly settings: Settings;
  readonly raft: Pick<Raft, 'leader' | 'term' | 'status'>;
  readonly options: { readonly clock: Clock; readonly network: Network };
}

/**
 * Sends heartbeats, or responses to them, from inside a long transaction. Every member must apply
 * it, so another leader would be no faster. These messages commit nothing and confirm no read.
 */
export class BusyHeartbeats {
  readonly #host: Host;
  readonly #stalls: StallMeter;
  #sentMs = 0;

  constructor(host: Host, stalls: StallMeter) {
    this.#host = host;
    this.#stalls = stalls;
  }

  during(applier: { run(): boolean }, nowMs: number): boolean {
    this.#sentMs = nowMs;
    return watchWork(applier, this.#beat);
  }

  readonly #beat = (): void => {
    const { settings, raft, options } = this.#host;
    const elapsedMs = options.clock.monotonicMs() - this.#sentMs;
    if (elapsedMs < settings.heartbeatMs) return;
    this.#sentMs += elapsedMs;
    this.#stalls.excuse(elapsedMs);
    const head = { from: settings.member, term: raft.term, readRound: 0 };
    if (raft.leader !== settings.member) {
      this.#send({ kind: 'heartbeat-response', ...head, to: raft.leader });
    }
    for (const { id } of raft.status().peers) {
      this.#send({ kind: 'heartbeat', ...head, to: id, commit: 0 });
    }
  };

  #send(message: PeerMessage & { readonly to: MemberId }): void {
    if (message.to !== 0) this.#host.options.network.send(message.to, encodeFrame([message]));
  }
}
