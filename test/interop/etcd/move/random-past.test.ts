// @module-tag search

// Gives a real etcd a random past, moves it, and compares what clients see before and after.
// LOCKSTEP_SEED is the first seed, and LOCKSTEP_PASTS the number of seeds for each version.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { Random } from '../../../chaos/random.ts';
import { fingerprintIn, snapshot } from './members.ts';
import { base64, Past, type VERSIONS, type Version } from './past.ts';

const FIRST_SEED = Number(process.env.LOCKSTEP_SEED ?? 1);
const SEEDS = Array.from(
  { length: Number(process.env.LOCKSTEP_PASTS ?? 2) },
  (_, i) => FIRST_SEED + i,
);
const ORDER = ['3.4', '3.5.16', '3.5.37', '3.6', '3.7'] satisfies (keyof typeof VERSIONS)[];
const KEYS = ['a', 'b/1', 'b/2', 'c'];
const USERS = ['ada', 'bob', 'eve'];
const ROLES = ['reader', 'writer'];
const PASSWORDS = ['one', 'two'];
const EVERYTHING = { key: base64('\0'), range_end: base64('\0') };
const PREFIX = { key: base64('b/'), range_end: base64('b0') };
const REFUSED = /exists|not found|not granted|no password|without password/;

type Step = (past: Past, random: Random) => Promise<unknown>;

/** Requests that etcd refuses belong to a past too. */
const WRITES: Step[] = [
  (past, random) => past.put(random.pick(KEYS), `${random.below(100)}`),
  (past, random) => past.must('kv/deleterange', random.pick([{ key: base64('a') }, PREFIX])),
  async (past, random) => {
    const ID = `${1 + random.below(3)}`;
    await past.must('lease/grant', { ID, TTL: 3600 + random.below(100) }, REFUSED);
    if (random.below(3) > 0) await past.put(random.pick(KEYS), 'held', ID);
  },
  (past, random) => past.must('lease/revoke', { ID: `${1 + random.below(3)}` }, REFUSED),
  (past, random) => {
    const kinds = [{ password: random.pick(PASSWORDS) }, { options: { no_password: true } }];
    return past.must('auth/user/add', { name: random.pick(USERS), ...random.pick(kinds) }, REFUSED);
  },
  (past, random) => {
    const change = { name: random.pick(USERS), password: random.pick(PASSWORDS) };
    return past.must('auth/user/changepw', change, REFUSED);
  },
  async (past, random) => {
    const name = random.pick(ROLES);
    const range = random.pick([PREFIX, EVERYTHING, { key: base64('a') }]);
    await past.must('auth/role/add', { name }, REFUSED);
    await past.must('auth/role/grant', { name, perm: { permType: random.below(3), ...range } });
    await past.must('auth/user/grant', { user: random.pick(USERS), role: name }, REFUSED);
  },
  (past, random) =>
    random.below(2) === 0
      ? past.must('auth/role/delete', { role: random.pick(ROLES) }, REFUSED)
      : past.must('auth/user/delete', { name: random.pick(USERS) }, REFUSED),
];

const EVENTS: Record<string, Step> = {
  add: (past) => past.add(false),
  promote: (past) => past.add(true),
  addInVain: (past) => past.addInVain(),
  renumber: (past, random) => past.renumber(random.pick(past.nodes)),
  async remove(past, random) {
    if (past.nodes.length === 1) await past.add(true);
    await past.remove(random.pick(past.nodes));
  },
  restore(past, random) {
    const canBump = past.version !== '3.4' && random.below(2) === 0;
    const flags = canBump ? ['--bump-revision=1000', '--mark-compacted'] : [];
    return past.restore(1 + random.below(3), flags);
  },
  async compact(past, random) {
    const { revision } = (await past.must('kv/range', EVERYTHING)).header;
    await past.must('kv/compaction', { revision: revision - random.below(2) }, /compacted/);
  },
  async crash(past, random) {
    await past.stop('SIGKILL');
    past.tear(random.pick(past.nodes));
    await past.start();
  },
};

/** What clients see. */
async function reportOf(past: Past): Promise<unknown> {
  const bare = async (path: string, body = {}) => ({ ...(await past.must(path, body)), header: 0 });
  const report: Record<string, unknown> = {
    members: await past.members(),
    keys: await bare('kv/range', EVERYTHING),
  };
  for (const { ID } of (await bare('lease/leases')).leases ?? []) {
    const { grantedTTL, keys = [] } = await bare('lease/timetolive', { ID, keys: true });
    report[`lease ${ID}`] = { grantedTTL, keys: keys.sort() };
  }
  for (const role of (await bare('auth/role/list')).roles) {
    // Since 3.5, etcd shows a permission for root that it does not store.
    if (role !== 'root') report[`role ${role}`] = await bare('auth/role/get', { role });
  }
  for (const name of (await bare('auth/user/list')).users) {
    report[`user ${name}`] = await bare('auth/user/get', { name });
    for (const password of [...PASSWORDS, '']) {
      const { token } = await past.ask('auth/authenticate', { name, password }, undefined, '');
      const read = async (key: string) =>
        (await past.ask('kv/range', { key: base64(key) }, undefined, token)).code ?? 'ok';
      report[`login ${name}:${password}`] = token && (await Promise.all(KEYS.map(read)));
    }
  }
  return report;
}

/** Lives through all events in a random order. Adds each to `story` before it happens. */
async function live(past: Past, last: Version, random: Random, story: string[]): Promise<void> {
  const events: string[] = [];
  const upgrades = ORDER.slice(ORDER.indexOf(past.version) + 1, ORDER.indexOf(last) + 1);
  for (const event of [...Object.keys(EVENTS), 'auth', ...upgrades.map(() => 'upgrade')]) {
    events.splice(random.below(events.length + 1), 0, event);
  }
  const special: Record<string, Step> = {
    auth: () => past.enableAuth(),
    upgrade: () => past.upgrade(upgrades.shift()!),
  };
  await past.bootstrap(1 + random.below(2));
  for (const event of events) {
    for (let left = 8; left > 0; left--) await random.pick(WRITES)(past, random);
    story.push(event);
    await (EVENTS[event] ?? special[event]!)(past, random);
  }
}

describe.each(ORDER)('etcd %s', (version) => {
  it.each(SEEDS)(
    'moves with the past of seed %d',
    async (seed) => {
      const random = new Random(seed, version);
      const first = ORDER[Math.max(0, ORDER.indexOf(version) - random.below(4))]!;
      const flags = random.pick([[], ['--snapshot-count=7'], ['--snapshot-count=40']]);
      const past = new Past(first, flags);
      const story = [first, ...flags];
      onTestFinished(() => {
        console.log(`${version}, seed ${seed}: ${story.join(' ')}`);
        return past.end();
      });
      await live(past, version, random, story);
      await past.settle();
      const report = await reportOf(past);
      await past.settle();
      const ending = random.pick(['stop', 'stop', 'kill', 'tear']);
      story.push(ending);
      await past.stop(ending === 'stop' ? 'SIGTERM' : 'SIGKILL');
      if (ending === 'tear') past.tear(random.pick(past.nodes));

      const refusals = [];
      for (const { directory } of past.nodes) {
        const { ok, output } = await snapshot('status', directory);
        if (ok) continue;
        refusals.push(output);
        expect(await snapshot('restore', directory)).toEqual({ ok, output });
        expect(existsSync(join(directory, 'lockstep-member', 'identity.json'))).toBe(false);
      }
      if (ending === 'tear') expect(refusals).not.toEqual([]);
      if (refusals.length > 0) {
        story.push('refused');
        for (const output of refusals) expect(output).toContain('Start etcd again');
        await past.start();
        await past.put('any');
        await past.must('kv/deleterange', { key: base64('any') });
        await past.settle();
        await past.stop();
      }

      const restored = await past.restoreAll();
      for (const { ok, output } of restored) {
        expect(ok, output).toBe(true);
        const printed = /New cluster: (.*)/.exec(output)![1]!.split(',');
        expect(printed.sort()).toEqual(
          past.nodes.map(({ name, peer }) => `${name}=${peer}`).sort(),
        );
      }
      expect(new Set(restored.map(fingerprintIn)).size).toBe(1);
      await past.startLockstep();
      // A member's client URLs show once it has announced them.
      const isAnnounced = async () => (await past.members()).every((one) => one.clientURLs);
      await expect.poll(isAnnounced, { timeout: 30_000 }).toBe(true);
      expect(await reportOf(past)).toEqual(report);
    },
    900_000,
  );
});
