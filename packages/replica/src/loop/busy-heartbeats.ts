import type { MemberId, Timer } from '@lockstep/model';
import { watchWork } from '@lockstep/model';
import { encodeFrame, type PeerMessage } from '@lockstep/transport';
import type { Consensus, Host } from '../host.ts';
import type { StallMeter } from '../leader/stall-meter.ts';

type HeartbeatHost = Host & Pick<Consensus, 'engine'> & { readonly stalls: StallMeter };

/**
 * Sends heartbeats, or responses to them, from inside a long transaction. Every member must apply
 * it, so another leader would be no faster. These messages commit nothing and confirm no read.
 *
 * The same goes for a large read or reply, which its client would send to the next leader too.
 */
export class BusyHeartbeats {
  readonly #host: HeartbeatHost;
  #sentMs = 0;
  #watch: Timer | undefined;

  constructor(host: HeartbeatHost) {
    this.#host = host;
  }

  start(): void {
    this.#watch = this.#host.options.clock.whileBusy?.(this.#beatOutsideApply);
  }

  stop(): void {
    this.#watch?.cancel();
  }

  /** The loop is running, and sends what is due. */
  iterates(nowMs: number): void {
    this.#sentMs = nowMs;
  }

  during(applier: { run(): boolean }): boolean {
    return watchWork(applier, this.#beat);
  }

  /** A long silence was a stall and not work, so it still counts against a leader's health. */
  readonly #beatOutsideApply = (): void => {
    const { settings, options } = this.#host;
    const nowMs = options.clock.monotonicMs();
    if (nowMs - this.#sentMs >= settings.electionMs / 2)
      this.#sentMs = nowMs - settings.heartbeatMs;
    this.#beat();
  };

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
