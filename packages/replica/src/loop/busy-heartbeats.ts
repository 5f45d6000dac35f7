import type { MemberId } from '@lockstep/model';
import { watchWork } from '@lockstep/model/internal';
import { encodeFrame, type PeerMessage } from '@lockstep/transport';
import type { Consensus, Host } from '../host.ts';
import type { StallMeter } from '../leader/stall-meter.ts';

type HeartbeatHost = Host & Pick<Consensus, 'engine'> & { readonly stalls: StallMeter };

/**
 * Sends heartbeats, or responses to them, from inside a long transaction. Every member must apply
 * it, so another leader would be no faster. These messages commit nothing and confirm no read.
 */
export class BusyHeartbeats {
  readonly #host: HeartbeatHost;
  #sentMs = 0;

  constructor(host: HeartbeatHost) {
    this.#host = host;
  }

  during(applier: { run(): boolean }, nowMs: number): boolean {
    this.#sentMs = nowMs;
    return watchWork(applier, this.#beat);
  }

  readonly #beat = (): void => {
    const { settings, engine, options } = this.#host;
    const elapsedMs = options.clock.monotonicMs() - this.#sentMs;
    if (elapsedMs < settings.heartbeatMs) return;
    this.#sentMs += elapsedMs;
    this.#host.stalls.excuse(elapsedMs);
    const head = { from: settings.member, term: engine.term, readRound: 0 };
    if (engine.leader !== settings.member) {
      this.#send({ kind: 'heartbeat-response', ...head, to: engine.leader });
    }
    for (const { id } of engine.status().peers) {
      this.#send({ kind: 'heartbeat', ...head, to: id, commit: 0 });
    }
  };

  #send(message: PeerMessage & { readonly to: MemberId }): void {
    if (message.to !== 0) this.#host.options.network.send(message.to, encodeFrame([message]));
  }
}
