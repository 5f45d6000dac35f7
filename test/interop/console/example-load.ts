// What a small company's cluster might hold, for the screenshots.
import type { Member } from '../../support/cluster.ts';
import { Etcd } from '../../support/etcd.ts';
import { Redis } from '../../support/redis.ts';
import { pass } from '../../support/until.ts';
import { body, Op, ZooKeeper } from '../../support/zookeeper.ts';
import { Contenders, type Protocol } from './contenders.ts';

export const STUCK_LOCK = 'billing:invoice-run';
export const CONFIG_KEY = '/config/checkout/limits';

const LOCKS: readonly (readonly [Protocol, name: string, seconds: number, owners: string])[] = [
  ['redis', STUCK_LOCK, 900, 'billing-7f9c4:311 billing-2b81e:298 billing-c07d5:305 cron-1:88'],
  ['zookeeper', '/search/reindex', 30, 'indexer-2 indexer-1 indexer-3'],
  ['etcd', '/deploy/production', 60, 'first second'],
  ['etcd', '/leader/scheduler', 15, 'first second'],
  ['etcd', '/db/schema-migration', 120, 'first'],
  ['zookeeper', '/exports/nightly', 40, 'exporter-1'],
  ['zookeeper', '/ledger/compaction', 20, 'ledger-4'],
  ['redis', 'cache:warm:eu-west', 300, 'edge-51aa0:17'],
  ['redis', 'mail:digest', 180, 'mailer-9d3e2:42'],
  ['redis', 'order:48113', 90, 'checkout-e41b7:9'],
  ['redis', 'order:48127', 75, 'checkout-0c6f1:12'],
  ['redis', 'stock:sku-20931', 120, 'warehouse-77c2d:5'],
];

async function putKeys(etcd: Etcd): Promise<void> {
  const limits = { maxItems: 50, timeoutMs: 2000, retries: 3, regions: ['eu-west', 'us-east'] };
  for (const change of [{}, { maxItems: 80 }, { timeoutMs: 200, retries: 0 }]) {
    await etcd.put(CONFIG_KEY, JSON.stringify(Object.assign(limits, change)));
  }
  for (const key of ['checkout/currency', 'checkout/provider', 'search/shards', 'mail/sender']) {
    await etcd.put(`/config/${key}`, 'default');
  }
  for (const key of ['/flags/new-basket', '/services/api/10.0.4.17']) await etcd.put(key, 'on');
}

/** Takes the locks, writes the keys and sends requests until the returned function is called. */
export async function startExampleLoad(member: Member): Promise<() => void> {
  const contenders = new Contenders(member);
  const etcd = new Etcd(member.ports.etcd);
  const redis = await Redis.open(member.ports.redis);
  const zookeeper = await ZooKeeper.attach(member.ports.zookeeper, 30_000);
  await putKeys(etcd);
  await redis.call('LOCK', 'ACQUIRE', STUCK_LOCK, 'billing-2b81e:298', 'EX', 900);
  await pass(1200);
  await redis.call('LOCK', 'RELEASE', STUCK_LOCK, 'billing-2b81e:298');
  for (let place = 0; place < 4; place++) {
    for (const [protocol, name, seconds, owners] of LOCKS) {
      const owner = owners.split(' ')[place];
      if (owner !== undefined) await contenders.contend(protocol, name, owner, seconds);
    }
    await pass(2000);
  }
  let round = 0;
  const timer = setInterval(() => {
    round++;
    const repeat = (average: number, send: () => Promise<unknown>): void => {
      const count = average * (1 + 0.4 * Math.sin(round / (3 * average)));
      for (let i = 0; i < count; i++) send().catch(() => {});
    };
    repeat(4, () => etcd.put('/services/api/10.0.4.17', 'on'));
    repeat(2, () => zookeeper.call(Op.setData, body.setData('/search', 'ready')));
    repeat(9, () => redis.call('INCR', 'stats:orders'));
    if (round % 20 !== 0) return;
    const lock = [`order:${48_200 + round}`, 'checkout-e41b7:9'];
    redis.call('LOCK', 'ACQUIRE', ...lock, 'PX', 50).catch(() => {});
    if (round % 100 !== 0) redis.call('LOCK', 'RELEASE', ...lock).catch(() => {});
  }, 100);
  return () => {
    clearInterval(timer);
    for (const client of [contenders, etcd, redis, zookeeper]) client.close();
  };
}
