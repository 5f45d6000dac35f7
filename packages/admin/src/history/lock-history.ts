import { within } from '@lockstep/journal';
import { caughtUp, type LockJournal } from '@lockstep/replica';
import type { Alarm, ClusterEvent } from '../api.ts';
import { changeRoutes } from '../changes/routes.ts';
import type { ClusterMonitor } from '../cluster-monitor.ts';
import type { LockMonitor } from '../locks/lock-monitor.ts';
import { OneAtATime } from '../one-at-a-time.ts';
import type { ApiCall, ApiRoute } from '../route.ts';
import { sendHeaders, sendSliced } from '../send.ts';
import { ExpiryLog } from './expiry-log.ts';
import { adapterJournal } from './lock-events.ts';
import { questionOf } from './question.ts';
import { HistorySearch } from './search.ts';
import { recordEvent } from './timeline.ts';

const READ_INDEX_MS = 2000;

const alarmOf = (member: string, problem: string): Alarm => ({
  id: 'history-damage',
  level: 'warning',
  member,
  reason: `The lock history of ${member} ${problem}.`,
  remedy:
    'Locks are not affected. Check the disk and the folder "history" in the data directory. ' +
    'An unreadable file is damaged, or from a later release. ' +
    'To clear this warning, delete that file and restart the member.',
  command: 'lockstep history',
});

/** `GET /api/history`. It also records the cluster's events, and answers the other members. */
export class LockHistory implements ApiRoute {
  readonly method = 'GET';
  readonly path = '/api/history';
  readonly tenants = true;
  readonly locks: LockMonitor;
  /** The routes for the changes of tracked keys. */
  readonly changeRoutes: readonly ApiRoute[];
  readonly #cluster: ClusterMonitor;
  readonly #search: HistorySearch;
  readonly #answers = new OneAtATime();

  constructor(locks: LockMonitor, cluster: ClusterMonitor, log: (text: string) => void = () => {}) {
    const { journal, recorder, replica } = locks;
    this.locks = locks;
    this.#cluster = cluster;
    cluster.clients?.follow(locks);
    this.#search = new HistorySearch(locks, cluster.clients?.calls);
    this.changeRoutes = changeRoutes(locks, cluster);
    const expiries = new ExpiryLog(locks, log);
    recorder.onExpiry = (record, mayBeData) => expiries.add(record, mayBeData);
    const record = (event: Omit<ClusterEvent, 'sequence'>): void =>
      recordEvent(journal, cluster.nameOf(replica.member), event);
    // If all members were killed at once, none of them has recorded a loss of quorum.
    const text = 'This member has started.';
    record({ kind: 'membership', at: cluster.wallMs, level: 'info', text });
    cluster.followEvents(record);
    cluster.addCheck(() => {
      expiries.tick();
      locks.recorder.advance();
      void journal.tick(cluster.wallMs);
      const { problem } = journal;
      return problem === undefined ? [] : [alarmOf(cluster.nameOf(replica.member), problem)];
    });
  }

  /** For an adapter that serves a history in its own protocol. */
  journalOf(protocol: string): LockJournal | undefined {
    const source = this.locks.sourceOf(protocol);
    return source && adapterJournal(this.locks, source);
  }

  async answer(call: ApiCall): Promise<undefined> {
    const { locks } = this;
    const { response, tenant } = call;
    // The history is needed most when the cluster is down, so it does not insist on a quorum.
    const confirmed = locks.replica.inContact
      ? caughtUp(locks.replica).catch(() => undefined)
      : undefined;
    const isCurrent = (confirmed && (await within(READ_INDEX_MS, confirmed))) !== undefined;
    const question = questionOf(locks, call);
    sendHeaders(response);
    return this.#answers.run(tenant, async () => {
      await locks.loaded();
      if (response.destroyed) return undefined;
      locks.recorder.advance();
      return sendSliced(
        response,
        await this.#search.answer(question, tenant, isCurrent, this.#cluster.wallMs),
      );
    });
  }
}
