import type { Timer } from '@lockstep/model';
import { type RpcError, rpcError } from '../wire/call.ts';
import type { EtcdServer } from './server.ts';

const TIMEOUTS_WITHOUT_LEADER = 3;

/**
 * Ends the streams of clients that sent `hasleader` after three election timeouts without a leader,
 * so that those clients can try another member.
 */
export class LeaderMonitor {
  readonly #server: EtcdServer;
  readonly #cuts = new Set<(error: RpcError) => void>();
  readonly #stop: () => void;
  #timer: Timer | undefined;

  constructor(server: EtcdServer) {
    this.#server = server;
    this.#stop = server.hub.onChanged(() => this.#look());
  }

  /** Calls `cut` when the leader has been missing for too long. Returns an unsubscribe. */
  watch(cut: (error: RpcError) => void): () => void {
    this.#cuts.add(cut);
    if (this.#timer === undefined) this.#look();
    return () => this.#cuts.delete(cut);
  }

  close(): void {
    this.#stop();
    this.#timer?.cancel();
    this.#cuts.clear();
  }

  #look(): void {
    if (this.#server.hasLeader) {
      this.#timer?.cancel();
      this.#timer = undefined;
      return;
    }
    if (this.#timer !== undefined) return;
    const delay = TIMEOUTS_WITHOUT_LEADER * this.#server.settings.electionTimeoutMs;
    this.#timer = this.#server.ports.clock.setTimer(delay, () => {
      this.#timer = undefined;
      if (this.#server.hasLeader) return;
      // clientv3 ends its watches on "no leader", but they must outlast a restart of the cluster.
      const error = rpcError(this.#server.hadLeader ? 'NO_LEADER' : 'SERVER_STOPPED');
      for (const cut of [...this.#cuts]) cut(error);
      this.#cuts.clear();
    });
  }
}
