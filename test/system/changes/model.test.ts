// Seeded writes and rollbacks on a real member, which is killed and filled up. The model is a copy
// of the settings at each revision.
import { expect, it, onTestFinished } from 'vitest';
import { operatorAt } from '../../support/bridge-operator.ts';
import { Cluster } from '../../support/cluster.ts';
import { Redis, RedisError } from '../../support/redis.ts';
import { rounds } from '../../support/rounds.ts';
import { until } from '../../support/until.ts';

const NAMES = ['/c/a', '/c/b', '/c/c', '/c/d'];
const PROTOCOLS = ['etcd', 'zookeeper', 'redis', 'consul'];
const STEPS = 240;

/** Each value, by its key. A hash is its JSON. */
type Settings = Record<string, string>;

const seeds = Array.from({ length: rounds(1, 20) }, (_, at) => at + 1);

it.each(seeds)('a rollback restores everything or changes nothing, with seed %i', async (seed) => {
  let state = seed * 7919;
  function pick<T>(choices: readonly T[]): T {
    state = (state * 48_271) % 2_147_483_647;
    return choices[(state >> 8) % choices.length]!;
  }
  const cluster = await Cluster.start(1, ['--quota-backend-bytes', '2000000']);
  onTestFinished(() => cluster.stop());
  const member = cluster.members[0]!;
  const { ask } = operatorAt(member);
  let redis = await Redis.open(member.ports.redis);
  onTestFinished(() => redis.close());

  async function read(protocol: string): Promise<Settings> {
    const settings: Settings = {};
    for (const key of NAMES) {
      const { status, value } = await ask(`/api/key?protocol=${protocol}&key=${key}`);
      if (status === 200) settings[key] = value.text;
      else expect(status).toBe(404);
    }
    return settings;
  }

  await until(async () => ((await member.status())?.self.featureLevel ?? 0) >= 8, 60_000);
  await ask('/api/key', { protocol: 'zookeeper', action: 'put', key: '/c', value: { text: '' } });
  const models = new Map<string, { revision: number; settings: Settings }[]>();
  for (const protocol of PROTOCOLS) {
    const { tracked } = await ask('/api/tracked', { protocol, prefix: '/c/' });
    models.set(protocol, [{ revision: tracked.at(-1).revision, settings: {} }]);
  }

  async function write(protocol: string, text: string): Promise<Settings | undefined> {
    const key = pick(NAMES);
    const { [key]: _, ...others } = models.get(protocol)!.at(-1)!.settings;
    const action = pick(['put', 'put', 'delete', protocol === 'redis' ? 'hash' : 'put']);
    if (action === 'hash') {
      const script = "redis.call('DEL', KEYS[1]) redis.call('HSET', KEYS[1], 'max', ARGV[1])";
      if ((await redis.call('EVAL', script, 1, key, text)) instanceof RedisError) return undefined;
      return { ...others, [key]: JSON.stringify({ max: text }) };
    }
    const { status } = await ask('/api/key', { protocol, action, key, value: { text } });
    if (status !== 200) return undefined;
    return action === 'put' ? { ...others, [key]: text } : others;
  }

  const outcomes = { restored: 0, refused: 0 };
  async function rollBack(protocol: string, isFull: boolean): Promise<Settings | undefined> {
    const { revision: toRevision, settings } = pick(models.get(protocol)!.slice(-6));
    const plan = await ask(
      `/api/rollback?protocol=${protocol}&prefix=/c/&toRevision=${toRevision}`,
    );
    const fields = { protocol, prefix: '/c/', toRevision, ifPlan: plan.id };
    const { status, error } = plan.status === 200 ? await ask('/api/rollback', fields) : plan;
    outcomes[status === 200 ? 'restored' : 'refused']++;
    if (status === 200) return settings;
    expect(error).toMatch(isFull ? /busiest keys|full|space|OOM/ : /busiest keys/);
    return undefined;
  }

  for (let step = 0, filled = 0; step < STEPS; step++) {
    const isFull = step >= STEPS / 2 && step < (STEPS * 3) / 4;
    const fill = () => redis.call('SET', `fill:${filled}`, 'x'.repeat(100_000));
    while (isFull && (await fill()) === 'OK') filled++;
    while (!isFull && filled > 0) await redis.call('DEL', `fill:${--filled}`);
    if (step % 80 === 70) {
      await member.stop('SIGKILL');
      member.start();
      await cluster.allHealthy();
      redis.close();
      await until(async () => {
        const opened = await Redis.open(member.ports.redis).catch(() => undefined);
        redis = opened ?? redis;
        return opened !== undefined;
      }, 60_000);
    }
    const protocol = pick(PROTOCOLS);
    const model = models.get(protocol)!;
    const changed = await (pick([true, false, false])
      ? rollBack(protocol, isFull)
      : write(protocol, 'v'.repeat(pick([1, 100])) + step));
    const settings = changed ?? model.at(-1)!.settings;
    expect(await read(protocol), `step ${step} in ${protocol}`).toEqual(settings);
    model.push({ revision: (await member.status())!.self.revision, settings });
  }
  expect(outcomes.restored).toBeGreaterThan(40);
  expect(outcomes.refused).toBeGreaterThan(0);
});
