// @module-tag release

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { PeerNetwork } from '../chaos/peer-network.ts';
import { Cluster, type Member } from '../support/cluster.ts';
import { freePort } from '../support/ports.ts';
import { Redis } from '../support/redis.ts';
import { savePoint } from '../support/restore.ts';
import { isLong } from '../support/rounds.ts';
import { TOOLS, testsWith } from '../support/tools.ts';
import { connectTo, forwardTo, lockstepAt, startOld, startReplica } from './redis/move.ts';
import { Link, type OldRedis, STEPS } from './redis/old-server.ts';

/** What a cut-over says before it switches, and what the commands say when things go wrong. */

const says = (code: number, text: RegExp) => ({ code, text: expect.stringMatching(text) });
const fileOf = async (old: OldRedis) =>
  /config_file:(.*)/.exec(String(await old.call('INFO')))![1]!;

describe.runIf(testsWith('redis-server'))('a cut-over', () => {
  let cluster: Cluster;
  let member: Member;

  beforeAll(async () => {
    cluster = await Cluster.start(1);
    member = cluster.members[0]!;
  });
  afterAll(() => cluster.stop());

  async function forwarding(lines: string[] = [], at = member, host = '127.0.0.1') {
    const old = await startOld({ lines });
    await old.call('SET', 'lock:report', 'first', 'PX', 600_000);
    const commands = await forwardTo(at, `${host}:${old.port}`);
    return { old, ...commands, client: await connectTo(at) };
  }

  async function alarm(): Promise<string> {
    const answer = await fetch(`http://127.0.0.1:${member.ports.admin}/api/cluster`);
    const { alarms } = (await answer.json()) as { alarms: Record<string, string>[] };
    const { level, reason, remedy } = alarms.find(({ id }) => id!.startsWith('redis-')) ?? {};
    return `${level}: ${reason} ${remedy}`;
  }

  it('takes every --match and --db, as a plain import does', async () => {
    const { old, client, cutOver, move } = await forwarding();
    await client.call('SELECT', 1);
    await client.call('MSET', 'redisson_a', 1, 'page', 2);
    const flags = '--match lock:* --match *:report --match redisson_* --db 0 --db 1'.split(' ');
    expect
      .soft(await cutOver(...flags))
      .toMatchObject(
        says(0, /To move: 2 keys.*behind: 1 key \('page' in database 1.*with 2 keys/s),
      );
    expect
      .soft(await (await connectTo(member)).call('SET', 'lock:report', 'second', 'NX'))
      .toBe(null);
    expect(await old.takesWrites()).toBe(false);
    await client.call('FLUSHALL');
    const plain = await move(
      ...flags,
      '--match',
      'typo',
      '--redis',
      `127.0.0.1:${member.ports.redis}`,
    );
    expect(plain).toMatchObject(
      says(0, /imported 2 keys.*\nwarning: --match 'typo' matches no key\n$/),
    );
  });

  it('names what selects nothing, and the locks that would stay behind', async () => {
    const { client, cutOver } = await forwarding();
    await client.call('SET', 'job', 'me', 'PX', 600_000);
    await client.call('SET', 'page', 'x'.repeat(1000), 'PX', 600_000);
    expect(await cutOver('--match', 'lokc:*', '--db', '0')).toMatchObject(
      says(
        1,
        /--db 0 selects no key.*'lokc:\*' matches no key.*held locks stay behind \(2\).*'job'/s,
      ),
    );
  });

  it.each([
    [['SET', 'job', 'me', 'PX', '600000'], /undone: Keys that look like held locks/],
    [['PFADD', 'visitors', 'me'], /undone: Lockstep lacks PFADD/],
  ])('is undone by %j after the report', async (words, failure) => {
    const old = await startOld();
    const link = await Link.to(old.port);
    onTestFinished(() => link.close());
    await old.call('SET', 'lock:a', 'me');
    const { cutOver } = await forwardTo(member, `127.0.0.1:${link.port}`);
    const [catching, ended] = [link.catch(STEPS.survey), cutOver('--match', 'lock:*')];
    const caught = await catching;
    await old.call(...words);
    caught.release();
    expect(await ended).toMatchObject(says(1, failure));
  });

  it('is undone by a replica that connects during the copy', async () => {
    const old = await startOld();
    const link = await Link.to(old.port);
    onTestFinished(() => link.close());
    await old.call('SET', 'lock:a', 'me');
    const { cutOver } = await forwardTo(member, `127.0.0.1:${link.port}`);
    const [catching, ended] = [link.catch(STEPS.copy), cutOver('--accept-risks')];
    const caught = await catching;
    await startReplica(old);
    caught.release();
    expect(await ended).toMatchObject(says(1, /undone: .* has a new replica/));
    await expect.poll(() => old.takesWrites()).toBe(true);
  });

  it.each(['127.0.0.1', 'localhost'])(
    'names a replica that announces the port of %s',
    async (host) => {
      const { old, cutOver } = await forwarding([], member, host);
      await startReplica(old, `replica-announce-port ${old.port}`);
      expect(await cutOver('--accept-risks')).toMatchObject(says(0, /risk: Only 0 of 1 connected/));
    },
  );

  it('counts replicas by identity, and does not fence the replica of another master', async () => {
    const { old, cutOver } = await forwarding();
    const [own, other] = await Promise.all([startReplica(old), startOld().then(startReplica)]);
    await startReplica(own, `replica-announce-port ${other.port}`);
    await startReplica(old, `replica-announce-port ${own.port}`, 'replica-announce-ip localhost');
    expect.soft(await cutOver('--accept-risks')).toMatchObject(says(0, /Only 1 of 3 connected/));
    for (const one of [own, other]) await one.call('REPLICAOF', 'NO', 'ONE');
    expect([await own.takesWrites(), await other.takesWrites()]).toEqual([false, true]);
  });

  it('names what clients have used and Lockstep lacks, also after a restart', async () => {
    const setUp = await connectTo(member);
    await setUp.call('ACL', 'SETUSER', 'app', 'on', '>pw', '~*', '+@all', '-incr');
    const { old, client, cutOver } = await forwarding(['databases 32', 'user app on >pw ~* +@all']);
    const sha = String(await old.call('SCRIPT', 'LOAD', "return redis.call('getbit', 'b', 0)"));
    const lines = `AUTH app pw, PFADD visitors me, CONFIG SET maxmemory 1gb, MEMORY STATS, INCR n,
      EVAL redis.call('info') 0, EVALSHA ${sha} 0, SELECT 20, SELECT 0, NONSENSE, SET a b NONSENSE,
      SET a b NX PX 60000, RENAME a c, RPUSH l a, LSET l 0 b, BLPOP l 1, XADD s MAXLEN ~ 9 * f v`;
    for (const line of lines.split(/,\s+/)) await client.call(...line.split(' '));
    await member.stop('SIGTERM');
    member.start();
    await cluster.allHealthy();
    const { code, text } = await cutOver();
    const named = [...text.matchAll(/lacks (.*), used by 127\.0\.0\.1:\d+/g)].map(
      ([, what]) => what,
    );
    expect(named).toEqual([
      'PFADD',
      'CONFIG SET maxmemory',
      'MEMORY STATS',
      'INCR as the user app',
      'INFO in a script',
      'SELECT 20',
    ]);
    expect({ code, text }).toEqual(
      says(1, new RegExp(`NOSCRIPT for ${sha}.*lacks GETBIT, which`, 's')),
    );
  });

  it("names eviction, changes of users, and clients with names like Lockstep's", async () => {
    const directory = mkdtempSync(join(tmpdir(), 'old-users-'));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    writeFileSync(join(directory, 'users.acl'), '');
    const { old, client, cutOver } = await forwarding([
      'maxmemory-policy allkeys-random',
      `aclfile ${join(directory, 'users.acl')}`,
    ]);
    await old.call('CONFIG', 'SET', 'maxmemory', 1);
    await old.call('CONFIG', 'SET', 'maxmemory', 0);
    for (const words of [['SETUSER', 'job'], ['DELUSER', 'job'], ['SAVE'], ['LOAD']]) {
      expect(await client.call('ACL', ...words)).toBeOneOf(['OK', 1]);
    }
    for (const name of ['lockstep-worker', 'sentinel-watcher']) {
      const direct = await Redis.open(old.port);
      onTestFinished(() => direct.close());
      await direct.call('CLIENT', 'SETNAME', name);
    }
    const { code, text } = await cutOver('--dry-run');
    expect(text).toMatch(/\(lockstep-worker\).*\(sentinel-watcher\).*evicts keys/s);
    expect(text).not.toContain('has Sentinels');
    expect({ code, text }).toEqual(says(1, /ACL SETUSER.*ACL DELUSER.*ACL SAVE.*ACL LOAD/s));
  });

  it('names each check that was refused', async () => {
    const { cutOver } = await forwarding([
      'user default on nopass ~* &* +@all -config -function -info',
    ]);
    expect(await cutOver()).toMatchObject(
      says(
        1,
        /forbids INFO,.*INFO commandstats.*CONFIG GET notify-keyspace-events.*FUNCTION LIST/s,
      ),
    );
  });

  it("names notifications that Lockstep's own setting would end", async () => {
    await (await connectTo(member)).call('CONFIG', 'SET', 'notify-keyspace-events', 'Eg');
    const { cutOver } = await forwarding(['notify-keyspace-events Ex']);
    expect(await cutOver()).toMatchObject(says(1, /notifications 'x' would stop/));
  });

  it.runIf(isLong)('names an unknown class of notifications, and keeps the others', async () => {
    const program = join(TOOLS, 'redis-8.8.0', 'bin', 'redis-server');
    const old = await startOld({ program, lines: ['notify-keyspace-events Exo'] });
    const { cutOver } = await forwardTo(member, `127.0.0.1:${old.port}`);
    expect(await cutOver('--accept-risks')).toMatchObject(says(0, /notifications 'o' would stop/));
    const client = await connectTo(member);
    expect(await client.call('CONFIG', 'GET', 'notify-keyspace-events')).toContain('xE');
  });

  it('leaves redis.conf alone when it is refused or dry', async () => {
    const { old, client, cutOver } = await forwarding();
    const file = await fileOf(old);
    const before = readFileSync(file, 'utf8');
    expect.soft(await cutOver('--dry-run')).toMatchObject(says(0, /fenced: 127.*\nExpected wait/));
    await client.call('XGROUP', 'CREATE', 'events', 'group', '$', 'MKSTREAM');
    expect(await cutOver('--accept-risks')).toMatchObject(says(1, /consumer groups/));
    expect(readFileSync(file, 'utf8')).toBe(before);
  });

  it('does not switch if redis.conf turns out not to be writable', async () => {
    const { old, cutOver } = await forwarding();
    rmSync(dirname(await fileOf(old)), { recursive: true });
    expect(await cutOver()).toMatchObject(says(1, /cannot rewrite.*--accept-risks/s));
    expect(await old.takesWrites()).toBe(true);
  });

  it("leaves the master's redis.conf alone if a replica's is not writable", async () => {
    const { old, cutOver } = await forwarding();
    rmSync(dirname(await fileOf(await startReplica(old))), { recursive: true });
    const file = await fileOf(old);
    const before = readFileSync(file, 'utf8');
    expect(await cutOver()).toMatchObject(says(1, /cannot rewrite/));
    expect(readFileSync(file, 'utf8')).toBe(before);
  });

  it('names the way out when the old server is dead', async () => {
    const { old, move } = await forwarding();
    await old.kill();
    expect.soft(await move('--stop-forwarding')).toMatchObject(says(1, /longest lease.*--force/));
    await expect.poll(alarm).toMatch(/ECONNREFUSED/);
    expect(await lockstepAt(member, 'doctor')).toMatchObject(
      says(1, /every Redis client.*--stop-forwarding --force/s),
    );
  });

  it('names the way to a second attempt after going back', async () => {
    const { old, client, move, cutOver } = await forwarding();
    await cutOver();
    await old.call('CONFIG', 'SET', 'min-replicas-to-write', 0);
    expect(await move('--forward')).toMatchObject(says(1, /gone back.*FLUSHALL.*--forward/));
    await client.call('FLUSHALL');
    await move('--forward');
    expect(await cutOver()).toMatchObject(says(0, /with 1 key/));
  });

  it('names the way out after a restore to before the switch', async () => {
    const { old, move, cutOver } = await forwarding();
    const restore = await savePoint(cluster, 'restore');
    await cutOver();
    await restore();
    await expect.poll(alarm).toMatch(/^error: .*restored.*NOREPLICAS.*min-replicas-to-write 0/);
    await old.call('CONFIG', 'SET', 'min-replicas-to-write', 0);
    await old.call('CONFIG', 'REWRITE');
    expect(await cutOver('--dry-run')).toMatchObject(says(1, /restored.*repeat --forward/));
    await move('--forward');
    expect(await cutOver()).toMatchObject(says(0, /with 1 key/));
  });

  it('serves nothing from the old server at a member that has missed the switch', async () => {
    const network = new PeerNetwork();
    const peerProxy = async (_: string, port: number) => network.proxy(port, await freePort());
    const three = await Cluster.start(3, [], { peerProxy });
    onTestFinished(() => three.stop().then(() => network.close()));
    const [leader, lost] = [await three.leader(), await three.follower()];
    const { client, cutOver } = await forwarding([], leader);
    await three.allHealthy();
    const [reader, subscriber] = [await connectTo(lost), await connectTo(lost)];
    await subscriber.call('SUBSCRIBE', 'free');
    expect(await reader.call('GET', 'lock:report')).toBe('first');
    for (const id of [1, 2, 3]) network.cut(three.members.indexOf(lost) + 1, id);
    expect(await cutOver()).toMatchObject(says(0, /taken over/));
    expect(await client.call('SET', 'lock:report', 'second')).toBe('OK');
    expect(String(await reader.call('GET', 'lock:report').catch(String))).toMatch(
      /CLUSTERDOWN|closed/,
    );
    await expect.poll(() => subscriber.closed, { timeout: 120_000 }).toBe(true);
  });
});
