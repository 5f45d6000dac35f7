// @module-tag search

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { OpCode } from '../../../packages/adapter-zookeeper/src/wire/opcodes.ts';
import { body } from '../../../packages/adapter-zookeeper/test/frames.ts';
import { connectTo, dumpTree } from '../../../packages/adapter-zookeeper/test/tree-dump.ts';
import { Cluster, MAIN, Member } from '../../support/cluster.ts';
import { freePorts } from '../../support/ports.ts';
import { spawnTied } from '../../support/processes.ts';
import { isLong } from '../../support/rounds.ts';
import { until } from '../../support/until.ts';
import { runProgram } from './program.ts';
import { hasZooKeeper, JAVA_CLIENTS, RealZooKeeper } from './real-zookeeper.ts';

/** The steps of docs/guides/from-zookeeper.md, with three real servers and Curator. */

const isThere = hasZooKeeper['3.9'] || process.env.CI !== undefined;
const CURATOR = fileURLToPath(new URL('./clients/MovingCurator.java', import.meta.url));
const lockstep = (...args: string[]) => runProgram(process.execPath, [MAIN, ...args]);

describe.runIf(isLong && isThere)('a ZooKeeper ensemble', () => {
  let real: RealZooKeeper[] = [];
  let members: Member[] = [];
  let token = 0;
  const dataOf = ({ directory }: RealZooKeeper) => join(directory, 'data');

  beforeAll(async () => {
    real = await RealZooKeeper.ensemble('3.9', ['maxSessionTimeout=120000']);
  });
  afterAll(async () => {
    await Promise.all(members.map((member) => member.stop()));
    await Promise.all(real.map((server) => server.stop()));
  });

  it('is imported live, while the leader of the cluster is killed', async () => {
    const { must, close } = await connectTo(real[0]!.address);
    for (let part = 0; part < 12; part++) {
      const paths = Array.from({ length: 1000 }, (_, i) => `/p${part}${i ? `/n${i}` : ''}`);
      const creates = paths.map((path) => [OpCode.Create, body.create(path, path)] as const);
      await must(OpCode.Multi, body.multi(...creates));
    }
    await close();
    const cluster = await Cluster.start(3);
    try {
      const [leader, follower] = [await cluster.leader(), await cluster.follower()];
      const admin = [leader, follower].map(({ ports }) => `127.0.0.1:${ports.admin}`).join();
      const servers = real.map(({ address }) => address).join();
      const importing = lockstep('import', 'zookeeper', servers, '--admin', admin);
      await until(async () => leader.output.includes('import znodes'), 120_000);
      await leader.stop();
      const { output, errors } = await importing;
      expect(output + errors).toMatch(/^Imported 12004 znodes.*Verified/s);
      const ours = await dumpTree(`127.0.0.1:${follower.ports.zookeeper}`);
      expect(ours).toEqual(await dumpTree(real[0]!.address));
      leader.start();
      expect(new Set(await cluster.stateHashes()).size).toBe(1);
    } finally {
      await cluster.stop();
    }
  });

  it('is replaced at the same addresses, and Curator keeps its locks', async () => {
    const servers = real.map(({ address }) => address).join();
    const curator = spawnTied('java', ['-cp', JAVA_CLIENTS, CURATOR, servers]);
    let output = '';
    curator.stdout!.on('data', (bytes) => {
      output += bytes;
    });
    const ended = new Promise((resolve) => curator.once('close', resolve));
    await until(async () => output !== '', 180_000);
    expect(output).toBe('held\n');

    await Promise.all(real.map((server) => server.halt()));
    const found = await Promise.all(
      real.map((server) => lockstep('snapshot', 'status', dataOf(server), '-o', 'json')),
    );
    const states = found.map(({ output }) => JSON.parse(output));
    const zxids = states.map(({ lastZxid }) => Number(lastZxid));
    const newest = zxids.indexOf(Math.max(...zxids));
    const admin = await freePorts(3);
    members = await Promise.all(
      real.map(async (server, i) => {
        // A server with the same fingerprint restores its own files.
        const from = states[i].fingerprint === states[newest].fingerprint ? server : real[newest]!;
        const zooCfg = ['--zoo-cfg', join(server.directory, 'zoo.cfg')];
        const restored = await lockstep('snapshot', 'restore', dataOf(from), ...zooCfg);
        expect(restored.code, restored.errors).toBe(0);
        const ports = { peer: 0, etcd: 0, zookeeper: 0, redis: 0, admin: admin[i]! };
        const closed = ['--listen-etcd', 'none', '--listen-redis', 'none'];
        const flags = [...zooCfg, ...closed, '--listen-admin', `127.0.0.1:${ports.admin}`];
        return new Member(`server.${i + 1}`, ports, flags);
      }),
    );
    for (const member of members) member.start();
    for (const member of members)
      await until(
        () => member.healthy(),
        120_000,
        () => member.output,
      );

    curator.stdin!.end('\n');
    await ended;
    expect(output).toMatch(/^held\nok \d+ \d+\n$/);
    const [before, after] = output.match(/\d+/g)!.map(Number) as [number, number];
    expect(before).toBeLessThanOrEqual(zxids[newest]!);
    expect(after).toBeGreaterThan(zxids[newest]!);
    token = after;
  });

  it('continues above the tokens of Lockstep after a rollback', async () => {
    const { revision } = (await members[0]!.status())!.self;
    await Promise.all(members.map((member) => member.stop()));
    const epoch = String(Math.floor(revision / 2 ** 32) + 1);
    for (const server of real) {
      for (const file of ['acceptedEpoch', 'currentEpoch']) {
        writeFileSync(join(dataOf(server), 'version-2', file), `${epoch}\n`);
      }
    }
    await Promise.all(real.map((server) => server.run()));
    const { must } = await connectTo(real[0]!.address);
    expect((await must(OpCode.Create, body.create('/back'))).zxid).toBeGreaterThan(token);
  });
});
