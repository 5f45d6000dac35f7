import { LOCK } from '../../../packages/adapter-etcd/src/wire/api.ts';
import type { Member } from '../../support/cluster.ts';
import { Etcd } from '../../support/etcd.ts';
import { Redis } from '../../support/redis.ts';
import { body, Op, ZooKeeper } from '../../support/zookeeper.ts';

export type Protocol = 'etcd' | 'zookeeper' | 'redis';

const EPHEMERAL_SEQUENTIAL = 3;
const RENEW_MS = 3000;
const WAIT_MS = 3_600_000;

/** Clients of one member that hold locks or wait for them, and renew their leases. */
export class Contenders {
  readonly #member: Member;
  readonly #closers: (() => void)[] = [];

  constructor(member: Member) {
    this.#member = member;
  }

  /** Resolves once the request is sent. The client then holds the lock or joins its queue. */
  async contend(protocol: Protocol, name: string, owner: string, seconds = 3600): Promise<void> {
    const { ports } = this.#member;
    if (protocol === 'etcd') {
      const etcd = new Etcd(ports.etcd);
      const lease = await etcd.grant(seconds);
      etcd.call(LOCK.lock, { name: Buffer.from(name), lease }, WAIT_MS).catch(() => {});
      this.#keep(etcd, () => etcd.keepAlive(lease));
    } else if (protocol === 'zookeeper') {
      const session = await ZooKeeper.attach(ports.zookeeper, seconds * 1000);
      for (const slash of `${name}/`.matchAll(/(?!^)\//g)) {
        await session.call(Op.create, body.create(name.slice(0, slash.index), ''));
      }
      await session.call(Op.create, body.create(`${name}/${owner}-`, owner, EPHEMERAL_SEQUENTIAL));
      this.#keep(session, () => session.call(Op.ping, body.none()));
    } else {
      const redis = await Redis.open(ports.redis);
      redis.call('LOCK', 'ACQUIRE', name, owner, 'EX', seconds, 'BLOCK', 0).catch(() => {});
      this.#closers.push(() => redis.close());
    }
  }

  close(): void {
    for (const close of this.#closers.splice(0)) close();
  }

  #keep(client: { close(): void }, renew: () => Promise<unknown>): void {
    const timer = setInterval(() => renew().catch(() => {}), RENEW_MS);
    this.#closers.push(() => {
      clearInterval(timer);
      client.close();
    });
  }
}
