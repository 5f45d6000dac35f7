// Reports the clients that this member refuses at a limit: in its log, and as an alarm.
import type { Alarm } from '@lockstep/admin/api';
import type { LimitName } from '@lockstep/listener';
import { RefusalLog } from '@lockstep/listener';
import type { Clock } from '@lockstep/model';

/** The alarm lasts this long after the last refusal. */
const SHOWN_MS = 5 * 60_000;

const TEXTS: Readonly<Record<LimitName, readonly [limit: string, remedy: string]>> = {
  'open-files': [
    'the open-file limit',
    'Raise ulimit -n (LimitNOFILE in systemd) and restart the member, or close connections.',
  ],
  'redis-max-clients': [
    'the limit on Redis connections',
    'Raise --redis-max-clients, or close connections.',
  ],
  'zookeeper-max-connections': [
    'the limit on ZooKeeper connections',
    'Raise maxCnxns in zoo.cfg, or close connections.',
  ],
  'zookeeper-connections-per-address': [
    'the limit on ZooKeeper connections from one address',
    'Raise maxClientCnxns in zoo.cfg, or close connections.',
  ],
  'zookeeper-connection-throttle': [
    'the limit on the rate of new ZooKeeper connections',
    'Raise connection_throttle_tokens in zoo.cfg, or reconnect less often.',
  ],
  'zookeeper-request-size': [
    'the limit on the size of a ZooKeeper request',
    'Raise jute.maxbuffer in zoo.cfg, or check that the client speaks ZooKeeper without TLS.',
  ],
  'zookeeper-watches': [
    'the limit on the watches of a ZooKeeper connection',
    'Raise lockstep.maxWatchBytes in zoo.cfg, or set fewer watches.',
  ],
  'awaited-logins': [
    'the limit on connections that have not authenticated yet',
    'Look for clients that connect without credentials.',
  ],
  'tls-handshakes': [
    'the limit on unfinished TLS handshakes',
    'Look for clients that connect and send nothing, or raise ulimit -n.',
  ],
  'peer-connections': [
    'the limit on peer connections',
    'Allow only members to reach the peer port.',
  ],
  'unread-replies': [
    'the limit on unread replies and events',
    'Look for a client that has stopped reading.',
  ],
  'buffer-memory': [
    'the limit on memory for incomplete requests and unread responses',
    'Look for clients that stall while they send or read large messages.',
  ],
  'open-requests': [
    'a limit on open requests and streams',
    'Send fewer at a time, or spread them over more connections and members.',
  ],
  'redis-patterns': [
    "the limit on matching a subscriber's patterns",
    'Subscribe to fewer or simpler patterns.',
  ],
  'transaction-steps': [
    'the work budget of a transaction',
    'Look for an endless script, split the work, or raise the cluster option transaction-steps.',
  ],
  'request-size': [
    'a limit on the size of a request',
    "Send less in one request. The client's error names the limit.",
  ],
  'lock-waiters': [
    'the limit on the waiters of a lock',
    'Look for a lock that is held too long, or raise the cluster option redis-lock-queue-max.',
  ],
  tenant: ["a tenant's limit", '`lockstep doctor` names the limit.'],
};

interface Episode {
  readonly count: number;
  readonly lastMs: number;
}

export class LimitReport {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #log: RefusalLog;
  readonly #episodes = new Map<LimitName, Episode>();

  constructor(clock: Pick<Clock, 'monotonicMs'>, warn: (text: string) => void) {
    this.#clock = clock;
    this.#log = new RefusalLog(warn, () => clock.monotonicMs());
  }

  readonly refused = (limit: LimitName, client: string): void => {
    const [name, remedy] = TEXTS[limit];
    this.#log.add(`Refused ${client} at ${name}. ${remedy}`);
    // `doctor` has its own findings for tenants, and their limits are no fault of the member.
    if (limit === 'tenant') return;
    const count = (this.#episodes.get(limit)?.count ?? 0) + 1;
    this.#episodes.set(limit, { count, lastMs: this.#clock.monotonicMs() });
  };

  /** Call it regularly: it also forgets the refusals that are no longer shown. */
  alarms(member: string): Alarm[] {
    for (const [limit, { lastMs }] of this.#episodes) {
      if (this.#clock.monotonicMs() - lastMs > SHOWN_MS) this.#episodes.delete(limit);
    }
    if (this.#episodes.size === 0) return [];
    // A member has one alarm of each id, so this one names all the limits.
    const parts = [...this.#episodes].map(
      ([limit, { count }]) => `${count === 1 ? 'once' : `${count} times`} at ${TEXTS[limit][0]}`,
    );
    const reason = `${member} has refused clients ${parts.join(', and ')}.`;
    const remedy = [...this.#episodes.keys()].map((limit) => TEXTS[limit][1]).join(' ');
    const command = 'lockstep clients';
    return [{ id: 'limit-reached', level: 'warning', member, reason, remedy, command }];
  }
}
