// @module-tag release

// The move from the data directories of a stopped etcd. clients.test.ts has real libraries.
import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import {
  AlarmRequest_AlarmAction,
  AlarmType,
} from '../../../../packages/adapter-etcd/src/gen/rpc.ts';
import {
  AUTH,
  CLUSTER,
  KV,
  LEASE,
  MAINTENANCE,
} from '../../../../packages/adapter-etcd/src/wire/api.ts';
import { BIN } from '../../../support/cluster.ts';
import { Etcd } from '../../../support/etcd.ts';
import { accepts, Server } from '../../../support/launcher.ts';
import { isLong, rounds } from '../../../support/rounds.ts';
import { testsWith } from '../../../support/tools.ts';
import { until } from '../../../support/until.ts';
import { ETCD, ETCD_NEWEST, ETCDCTL } from '../../etcd-targets.ts';
import { fingerprintIn, type Machine, Machines, run, snapshot } from './members.ts';

const PROGRAMS = [['3.4', ETCD!], ...(isLong ? [['newest', ETCD_NEWEST!]] : [])] as const;
const EVERYTHING = { key: Buffer.alloc(1), rangeEnd: Buffer.alloc(1) };

async function started(program: string, count: number, flags?: string[]): Promise<Machines> {
  const machines = await Machines.start(program, count, flags);
  onTestFinished(() => machines.remove());
  return machines;
}

/** Closes the connection afterwards, because etcd waits for open streams when it stops. */
async function using<T>({ port }: Machine, work: (client: Etcd) => Promise<T>): Promise<T> {
  const client = new Etcd(port);
  return work(client).finally(() => client.close());
}

function digestOf(directory: string): string {
  const hash = createHash('sha256');
  for (const name of fs.readdirSync(directory, { recursive: true, encoding: 'utf8' }).sort()) {
    const { size, mtimeMs } = fs.statSync(join(directory, name));
    hash.update(`${name} ${size} ${mtimeMs}`);
  }
  return hash.digest('hex');
}

/** Every read and event from `first` to `last`. */
async function historyOf(client: Etcd, first: number, last: number) {
  const reads = [];
  for (let revision = first; revision <= last; revision++) {
    reads.push((await client.range({ ...EVERYTHING, revision })).kvs);
  }
  const watch = client.watch({ ...EVERYTHING, startRevision: first + 1, prevKv: true });
  const events = () => watch.responses.flatMap((response) => response.events);
  await until(() => events().at(-1)?.kv?.modRevision === last, 30_000);
  watch.close();
  return { reads, events: events() };
}

describe.runIf(testsWith('etcd')).each(PROGRAMS)('a move from etcd %s', (_, program) => {
  it('keeps the history, leases, users and ids of three members', async () => {
    const machines = await started(program, 3, ['--bcrypt-cost=4']);
    const [first, , third] = machines.all as [Machine, Machine, Machine];
    const before = await using(first, async (client) => {
      const lease = await client.grant(600);
      const write = async (i: number): Promise<number> => {
        const key = `/k/${(i * 7) % 5}`;
        const all = { key: Buffer.from('/k/1'), rangeEnd: Buffer.from('/k/4') };
        if (i % 11 === 10) return (await client.call(KV.deleteRange, all)).header!.revision;
        if (i % 4 === 3) return (await client.delete(key)).header!.revision;
        return (await client.put(key, `v${i}`, 30_000, i % 3 ? 0n : lease)).header!.revision;
      };
      const revisions = [];
      for (let i = 0; i < 40; i++) revisions.push(await write(i));
      const short = await client.grant(600);
      await client.put('/short', 'gone with its lease', 30_000, short);
      await client.revoke(short);
      const last = (await client.put('/held', 'me', 30_000, lease)).header!.revision;
      // A deletion's revision, but a put's for etcd 3.4. past.test.ts has its case of a deletion.
      const compacted = revisions[program === ETCD ? 16 : 15]!;
      await client.compact(compacted);
      await client.call(AUTH.userAdd, { name: 'root', password: 'hush' });
      await client.call(AUTH.userGrantRole, { user: 'root', role: 'root' });
      // etcd 3.4 does not record that it has applied these.
      await client.revoke(await client.grant(600));
      const bare = await client.grant(600);
      await client.delete('/none');
      await client.guardedPut('/held', 1, '/never', '');
      await client.put('/never', '', 30_000, short).catch(() => undefined);
      const history = await historyOf(client, compacted, last);
      return { lease, bare, last, compacted, history, list: await client.call(CLUSTER.memberList) };
    });
    for (const machine of machines.all) await using(machine, (client) => client.prefix('/held'));
    expect((await snapshot('restore', first.dataDirectory)).output).toContain('it is in use');

    await machines.stopEtcd();
    const files = () => machines.all.map((one) => digestOf(join(one.dataDirectory, 'member')));
    const etcdFiles = files();
    const restored = await machines.restore();
    expect(restored.filter(({ ok }) => !ok)).toEqual([]);
    expect(new Set(restored.map(fingerprintIn)).size).toBe(1);
    await machines.startLockstep();
    expect(files()).toEqual(etcdFiles);

    await using(third, async (client) => {
      const { last, compacted, list } = before;
      expect(await historyOf(client, compacted, last)).toEqual(before.history);
      await expect(client.range({ ...EVERYTHING, revision: compacted - 1 })).rejects.toThrow(
        'compacted',
      );
      const { header, members } = await client.call(CLUSTER.memberList);
      await expect
        .poll(async () => (await client.call(CLUSTER.memberList)).members)
        .toEqual(list.members);
      expect(members.length).toBe(3);
      expect(header!.clusterId).toBe(list.header!.clusterId);
      expect(header!.raftTerm).toBeGreaterThan(list.header!.raftTerm);

      // A watcher that has seen more than these directories hold must list again.
      const [resumed, ahead] = [last + 1, last + 2].map((startRevision) =>
        client.watch({ key: Buffer.from('/held'), startRevision }),
      );
      expect((await client.keepAlive(before.bare)).TTL).toBe(600);
      await client.revoke(before.lease);
      await until(() => resumed!.events === 1 && ahead!.canceled !== undefined, 30_000);
      expect(resumed!.canceled).toBeUndefined();
      expect(ahead!.canceled!.compactRevision).toBeGreaterThan(last);
    });
    const hashes = () => Promise.all(machines.all.map(({ lockstep }) => lockstep.status()));
    await expect
      .poll(async () => new Set((await hashes()).map((one) => one?.self.stateHash)).size, {
        timeout: 30_000,
      })
      .toBe(1);
    const asRoot = [`--endpoints=127.0.0.1:${third.port}`, '--user=root:hush'];
    await using(third, (client) => client.call(AUTH.enable));
    expect(await run(ETCDCTL!, [...asRoot, 'put', 'a', 'b'])).toMatchObject({ ok: true });
  }, 300_000);

  describe('of one member', () => {
    let machines: Machines;
    let machine: Machine;
    let copies = 0;
    /** The directory before the last of these requests. */
    const older: Record<string, string> = {};
    const newer: Record<string, string> = {};
    const copyOf = (directory: string): string => {
      const copy = join(machine.etcd.directory, `copy-${++copies}`);
      fs.cpSync(join(directory, 'member'), join(copy, 'member'), { recursive: true });
      return copy;
    };
    const restoreCopy = (directory: string, ...flags: string[]) =>
      snapshot('restore', directory, '--data-dir', `${directory}-new`, ...flags);
    const REQUESTS: Record<string, (client: Etcd) => Promise<unknown>> = {
      transaction: (client) => client.guardedPut('/absent', 0, '/a', 'b'),
      grant: (client) => client.grant(600),
      ...(isLong && {
        put: (client) => client.put('/a', 'c'),
        deletion: (client) => client.delete('/a'),
        user: (client) => client.call(AUTH.userAdd, { name: 'u', password: 'p' }),
        compaction: (client) => client.compact(2),
      }),
    };

    beforeAll(async () => {
      machines = await Machines.start(program, 1, [
        '--heartbeat-interval=20',
        '--election-timeout=200',
      ]);
      machine = machines.all[0]!;
      await using(machine, async (client) => {
        for (let i = 0; i < 40; i++) await client.put('/large', `${i}`.padEnd(100_000));
      });
      await machines.stopEtcd();
      let previous = copyOf(machine.dataDirectory);
      for (const [name, request] of Object.entries(REQUESTS)) {
        older[name] = previous;
        await machines.startEtcd();
        await using(machine, request);
        await machines.stopEtcd();
        previous = copyOf(machine.dataDirectory);
        newer[name] = previous;
      }
    }, 300_000);
    afterAll(() => machines?.remove());

    it.each(Object.keys(REQUESTS))('refuses a database without a logged %s', async (name) => {
      const killed = copyOf(newer[name]!);
      fs.cpSync(join(older[name]!, 'member/snap/db'), join(killed, 'member/snap/db'));
      const { ok, output } = await restoreCopy(killed);
      expect(output).toMatch(/database is behind its log.*Start etcd again/);
      expect([ok, fs.existsSync(`${killed}-new`)]).toEqual([false, false]);
    });

    it('refuses a log that is damaged, older than the database, or missing', async () => {
      const copy = copyOf(newer.transaction!);
      const wal = join(copy, 'member/wal');
      const log = join(wal, fs.readdirSync(wal).find((name) => name.endsWith('.wal'))!);
      const file = fs.openSync(log, 'r+');
      fs.writeSync(file, 'x', 150_000);
      fs.closeSync(file);
      expect((await snapshot('status', copy)).output).toMatch(/\.wal is damaged or cut off/);
      const oldLog = ['--source-log-dir', join(older.transaction!, 'member/wal')];
      expect((await snapshot('status', copy, ...oldLog)).output).toContain('log is missing');
      fs.rmSync(wal, { recursive: true });
      expect((await restoreCopy(copy)).output).toMatch(/has no log.*--source-log-dir/);
    });

    it('refuses a directory that is behind another', async () => {
      const [behind, ahead] = [older.transaction!, newer.transaction!];
      const { ok, output } = await restoreCopy(behind, '--compare', ahead);
      expect(output).toMatch(/\(revision 41\) is behind .*\(revision 42\).*Restore a copy of/);
      expect(ok).toBe(false);
    });

    it('keeps the history that fits, but does not start if etcd has run since', async () => {
      const { dataDirectory } = machine;
      const restore = () => snapshot('restore', dataDirectory, '--quota-backend-bytes=2MB');
      const check = () => run(process.execPath, [BIN, 'config', ...machine.flags]);
      // This is left by a restore that is killed at once.
      fs.mkdirSync(join(dataDirectory, 'lockstep-member', 'images'), { recursive: true });
      expect((await check()).output).toContain('found etcd data');
      await restore();
      await machines.startEtcd();
      await machines.stopEtcd();
      expect((await check()).output).toContain('etcd has run since this restore');
      fs.rmSync(join(dataDirectory, 'lockstep-member'), { recursive: true });
      const from = Number(/is kept from revision (\d+)/.exec((await restore()).output)?.[1]);
      // Half of the free quota holds nine old values.
      expect(from).toBe(32);
      await machines.startLockstep();
      await using(machine, async (client) => {
        const { kvs } = await client.range({ key: Buffer.from('/large'), revision: from });
        expect(kvs[0]!.value.toString().trim()).toBe('30');
        await expect(client.range({ ...EVERYTHING, revision: from - 1 })).rejects.toThrow(
          'compacted',
        );
      });
      expect((await check()).output).not.toContain('etcd has run');
      fs.utimesSync(join(dataDirectory, 'member', 'snap', 'db'), new Date(), new Date());
      expect((await check()).output).toContain('etcd has run since this member last started');
    }, 120_000);
  });

  it.runIf(isLong)(
    'takes a peer URL or name from the log, and refuses a database without a TTL or alarm',
    async () => {
      const machines = await started(program, 1);
      const machine = machines.all[0]!;
      const { dataDirectory, flags } = machine;
      const [database, older] = [join(dataDirectory, 'member/snap/db'), `${dataDirectory}.db`];
      const ID = await using(machine, async (client) => {
        await client.call(LEASE.grant, { ID: 7n, TTL: 600 });
        return (await client.put('a', '1')).header!.memberId;
      });
      await machines.stopEtcd();
      /** The status with the database from before the request, and with that from after it. */
      const around = async (request: (client: Etcd) => Promise<unknown>, name = 'n1') => {
        fs.cpSync(database, older);
        const etcd = new Server(() => ({ command: [program, ...flags, `--name=${name}`] }));
        onTestFinished(() => etcd.stop());
        await etcd.serve(async () => (await machine.isEtcdHealthy()) && accepts(machine.port));
        await using(machine, request);
        await etcd.halt('SIGTERM');
        const killed = join(etcd.directory, 'killed');
        fs.cpSync(dataDirectory, killed, { recursive: true });
        fs.cpSync(older, join(killed, 'member/snap/db'));
        const status = async (path: string) => (await snapshot('status', path, '--json')).output;
        return [await status(killed), await status(dataDirectory)] as const;
      };

      const peerURLs = ['http://127.0.0.1:1'];
      const update = (client: Etcd) => client.call(CLUSTER.memberUpdate, { ID, peerURLs });
      for (const status of await around(update)) {
        expect(JSON.parse(status).members[0].peerUrls).toEqual(peerURLs);
      }
      const behind = expect.stringContaining('database is behind its log');
      const grantAgain = async (client: Etcd) => {
        await client.revoke(7n);
        await client.call(LEASE.grant, { ID: 7n, TTL: 900 });
      };
      expect(await around(grantAgain)).toEqual([behind, expect.stringMatching(/"leases": ?1/)]);
      const read = (client: Etcd) => client.prefix('a');
      for (const status of await around(read, 'renamed')) {
        expect(JSON.parse(status).name).toBe('renamed');
      }
      const action = AlarmRequest_AlarmAction.ACTIVATE;
      const raise = (client: Etcd) =>
        client.call(MAINTENANCE.alarm, { action, memberID: ID, alarm: AlarmType.CORRUPT });
      expect(await around(raise, 'renamed')).toEqual([
        behind,
        expect.stringContaining('alarm CORRUPT'),
      ]);
    },
    300_000,
  );

  it.runIf(isLong)(
    'advises a directory only after comparing a majority',
    async () => {
      const machines = await started(program, 5);
      const [n3, n4, n5] = machines.all.slice(2) as [Machine, Machine, Machine];
      for (const machine of [n5, n4, n3]) {
        await until(() => machine.isEtcdHealthy(), 60_000);
        await using(machine, (client) => client.put('a', machine.name));
        await machine.etcd.halt('SIGTERM');
      }
      const compare = (own: Machine, ...others: Machine[]) =>
        snapshot(
          'status',
          own.dataDirectory,
          ...others.map((one) => `--compare=${one.dataDirectory}`),
        );
      for (const { ok, output } of [await compare(n5, n4), await compare(n4, n5)]) {
        expect(output).toMatch(/only 2 of etcd's 5 .* at least 1 more of n1, n2, n3/);
        expect(ok).toBe(false);
      }
      expect((await compare(n5, n4, n3)).output).toContain(`a copy of ${n3.dataDirectory} instead`);
      expect(await compare(n3, n4, n5)).toMatchObject({ ok: true });
    },
    300_000,
  );

  it.runIf(isLong)(
    'rolls back with the history, leases and users',
    async () => {
      const machines = await started(program, 3, ['--bcrypt-cost=4']);
      const first = machines.all[0]!;
      const lease = await using(first, async (client) => {
        await client.call(AUTH.userAdd, { name: 'root', password: 'hush' });
        await client.call(AUTH.userGrantRole, { user: 'root', role: 'root' });
        const granted = await client.grant(600);
        await client.put('/held', 'before the move', 30_000, granted);
        return granted;
      });
      for (const machine of machines.all) await using(machine, (client) => client.prefix('/held'));
      await machines.stopEtcd();
      expect((await machines.restore()).filter(({ ok }) => !ok)).toEqual([]);
      await machines.startLockstep();
      const last = await using(first, async (client) => {
        return (await client.put('/held', 'after the move', 30_000, lease)).header!.revision;
      });

      const etcdctl = async (port: number, ...args: string[]): Promise<void> => {
        const { ok, output } = await run(ETCDCTL!, [`--endpoints=127.0.0.1:${port}`, ...args]);
        expect(ok, output).toBe(true);
      };
      await machines.rollBack((port, file) => etcdctl(port, 'snapshot', 'save', file));
      await using(first, async (client) => {
        const watch = client.watch({ key: Buffer.from('/held'), startRevision: 2 });
        expect((await client.keepAlive(lease)).TTL).toBe(600);
        await client.revoke(lease);
        await until(() => watch.events === 3, 30_000);
        const seen = watch.responses.flatMap(({ events }) => events.map(({ kv }) => kv!));
        expect(seen.map(({ value }) => `${value}`)).toEqual([
          'before the move',
          'after the move',
          '',
        ]);
        expect(seen[1]!.modRevision).toBe(last);
        expect(seen[2]!.modRevision).toBeGreaterThan(last);
        watch.close();
        await client.call(AUTH.enable);
      });
      await etcdctl(first.port, '--user=root:hush', 'put', 'a', 'b');
    },
    300_000,
  );

  it.runIf(isLong)(
    'says which member restored older data',
    async () => {
      const machines = await started(program, 3);
      const [first, , third] = machines.all as [Machine, Machine, Machine];
      await using(third, (client) => client.put('a', '1'));
      await third.etcd.halt('SIGTERM');
      await until(() => first.isEtcdHealthy(), 60_000);
      await using(first, (client) => client.put('a', '2'));
      await using(machines.all[1]!, (client) => client.prefix('a'));
      await machines.stopEtcd();
      expect((await machines.restore()).filter(({ ok }) => !ok)).toEqual([]);
      third.lockstep.start();
      await machines.startLockstep(machines.all.slice(0, 2));
      await until(() => third.lockstep.output.includes('n3 is behind'), 60_000);
      expect(await third.lockstep.healthy()).toBe(false);

      await third.lockstep.stop();
      fs.rmSync(join(third.dataDirectory, 'lockstep-member'), { recursive: true });
      await snapshot(
        'restore',
        first.dataDirectory,
        '--name=n3',
        '--data-dir',
        third.dataDirectory,
      );
      await machines.startLockstep([third]);
      const { kvs } = await using(third, (client) => client.prefix('a'));
      expect(kvs[0]!.value.toString()).toBe('2');
    },
    300_000,
  );

  it.runIf(isLong).each(Array.from({ length: rounds(1, 3) }, (_, i) => i))(
    'has every acknowledged write or refuses, after etcd is killed under load: round %d',
    async (round) => {
      const machines = await started(program, 3);
      const acknowledged: string[] = [];
      let isKilled = false;
      const writers = machines.all.map((machine) =>
        using(machine, async (client) => {
          const write = async (writer: number): Promise<void> => {
            for (let i = 0; !isKilled && i < 5000; i++) {
              const key = `/load/${machine.name}/${writer}/${i}`;
              if (await client.put(key, '', 5000).catch(() => false)) acknowledged.push(key);
            }
          };
          await Promise.all([0, 1, 2].map(write));
        }),
      );
      await until(() => acknowledged.length > 200 + 150 * round, 120_000);
      const killed = machines.stopEtcd('SIGKILL');
      isKilled = true;
      await Promise.all([killed, ...writers]);

      const status = () =>
        Promise.all(machines.all.map((one) => snapshot('status', one.dataDirectory)));
      const agreeing = (results: Awaited<ReturnType<typeof status>>): Machine[] => {
        const prints = results.map((one) => (one.ok ? fingerprintIn(one) : undefined));
        return machines.all.filter(
          (_, i) => prints[i] && prints.some((other, j) => j !== i && other === prints[i]),
        );
      };
      const results = await status();
      for (const { ok, output } of results) if (!ok) expect(output).toContain('Start etcd again');
      let majority = agreeing(results);
      console.log(`${results.filter(({ ok }) => !ok).length} of 3 directories were refused`);
      if (majority.length === 0) {
        await machines.startEtcd();
        await using(machines.all[0]!, (client) => client.put('any', 'key'));
        await machines.stopEtcd();
        majority = agreeing(await status());
      }
      expect(majority.length).toBeGreaterThan(1);
      await machines.restore();
      await machines.startLockstep(majority);
      const { kvs } = await using(majority[0]!, (client) => client.prefix('/load/'));
      const kept = new Set(kvs.map(({ key }) => key.toString()));
      expect(acknowledged.filter((key) => !kept.has(key))).toEqual([]);
    },
    300_000,
  );
});
