// Everything that arrives over the stream. Messages are applied at once and rendered per frame.
import type { ClusterView, Lock, LockId, StreamMessage } from '@lockstep/admin/api';
import { Stream } from '../client/stream.ts';
import { refreshAccess } from './access.ts';
import { EventLog } from './event-log.ts';
import { LockTable } from './lock-table.ts';
import { loadProtocols } from './protocols.ts';
import { Cell, Store, useStore } from './store.ts';

export const TRAFFIC_WINDOW_MS = 300_000;
const VISIBLE_MAX = 200;
/** The member closes the stream on a request above 1 MiB, and a character can take six bytes. */
const VISIBLE_CHARACTERS_MAX = 150_000;

export type Connection = 'connecting' | 'connected' | 'disconnected';
export type TrafficSample = Pick<ClusterView, 'at' | 'traffic'>;

/** Notifies its listeners when the locks or the events change. */
class Live extends Store {
  readonly connection = new Cell<Connection>('connecting');
  readonly cluster = new Cell<ClusterView | undefined>(undefined);
  readonly locks = new LockTable();
  readonly events = new EventLog();
  traffic: readonly TrafficSample[] = [];
  /** False until the first table of locks is complete. */
  hasLocks = false;
  /** When the member last reported a quorum, by `performance.now()`. */
  currentAt = 0;
  #stream: Stream | undefined;
  #includesPlainKeys = false;
  /** The revision of the table. Undefined: the next connection must send a whole table. */
  #revision: number | undefined;
  /** A table that is still arriving. The previous one stays on screen meanwhile. */
  #incoming: { readonly revision: number; readonly parts: (readonly Lock[])[] } | undefined;
  /** Whether lock events were skipped. The next cluster view supplies the time of the note. */
  #hasGap = false;
  #visible: LockId[] = [];

  start(): void {
    this.stop();
    this.#stream = new Stream({
      query: () => ({ all: this.#includesPlainKeys ? 1 : undefined, since: this.#revision }),
      received: (message) => this.#receive(message),
      disconnected: () => {
        this.connection.set('disconnected');
        // A WebSocket does not report why it was refused. The login may have ended.
        void refreshAccess();
      },
    });
  }

  stop(): void {
    this.#stream?.close();
    this.#stream = undefined;
  }

  /** Whether the table also has the keys that merely have a TTL. */
  includePlainKeys(include: boolean): void {
    if (include === this.#includesPlainKeys) return;
    this.#includesPlainKeys = include;
    this.#revision = undefined;
    if (this.#stream !== undefined) this.start();
  }

  /** Names the locks whose leases the member reports every second. */
  setVisible(locks: readonly LockId[]): void {
    let characters = 0;
    this.#visible = [];
    for (const { protocol, name } of locks.slice(0, VISIBLE_MAX)) {
      if (characters + name.length > VISIBLE_CHARACTERS_MAX) continue;
      characters += name.length;
      this.#visible.push({ protocol, name });
    }
    this.#stream?.send({ type: 'visible', locks: this.#visible });
  }

  /** Adds who holds these locks. The stream reports that only for the rows on screen. */
  addHolders(locks: readonly Lock[]): void {
    this.locks.updateHolders(locks);
    this.changed();
  }

  #receive(message: StreamMessage): void {
    const now = performance.now();
    switch (message.type) {
      case 'hello':
        this.#incoming = message.resumed ? undefined : { revision: message.revision, parts: [] };
        if (!message.resumed) this.#revision = undefined;
        this.#hasGap ||= this.hasLocks && !message.resumed;
        this.setVisible(this.#visible);
        return;
      case 'locks':
        if (this.#incoming === undefined) return;
        this.#incoming.parts.push(message.locks);
        if (!message.last) return;
        this.locks.replace(this.#incoming.parts.flat(), now);
        this.#revision = this.#incoming.revision;
        this.#incoming = undefined;
        this.hasLocks = true;
        break;
      case 'changes':
        this.locks.apply(message.locks, message.removed, now);
        this.events.addLockEvents(message.events);
        this.#revision = message.revision;
        break;
      case 'countdown':
        this.locks.updateLeases(message.locks, now);
        break;
      case 'holders':
        this.locks.updateHolders(message.locks);
        break;
      case 'cluster':
        this.events.addClusterEvents(message.events);
        if (message.cluster.quorum) this.currentAt = now;
        this.#receiveCluster(message.cluster);
        break;
    }
    this.changedByNextFrame();
  }

  #receiveCluster(cluster: ClusterView): void {
    const { at, traffic } = cluster;
    if (this.#hasGap) this.events.addGap(at);
    this.#hasGap = false;
    const kept = this.traffic.filter((old) => old.at > at - TRAFFIC_WINDOW_MS && old.at < at);
    this.traffic = [...kept, { at, traffic }];
    this.cluster.set(cluster);
    if (this.connection.value !== 'connected') loadProtocols();
    this.connection.set('connected');
  }
}

export const live = new Live();

export const useCluster = (): ClusterView | undefined => useStore(live.cluster).value;

/** Whether what the page shows is up to date. Without a quorum, leases do not run down either. */
export function useIsCurrent(): boolean {
  const connection = useStore(live.connection).value;
  return useCluster()?.quorum === true && connection === 'connected';
}
