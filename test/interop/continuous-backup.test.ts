import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import type { BackupReport } from '../../packages/admin/src/api.ts';
import { newKeyPair } from '../../packages/backup/src/index.ts';
import { command, redisCall, reported, reportOf } from '../support/backup.ts';
import { Cluster, type Member } from '../support/cluster.ts';
import { freePorts } from '../support/ports.ts';
import { Redis } from '../support/redis.ts';
import { restoring } from '../support/restore.ts';
import { isLong } from '../support/rounds.ts';
import { type S3Server, s3Environment, startS3, testsWithS3 } from '../support/s3.ts';
import { testsWith } from '../support/tools.ts';
import { pass, until } from '../support/until.ts';
import { body, Op, ZooKeeper } from '../support/zookeeper.ts';
import { consoleOf, launchBrowser } from './console/browser.ts';

const PATIENCE_MS = 120_000;
const directory = mkdtempSync(join(tmpdir(), 'lockstep-test-'));
const keyFile = join(directory, 'key');
let s3: S3Server;
let publicKey: string;

afterAll(() => rmSync(directory, { recursive: true, force: true }));

const lockstep = (...words: string[]) => command(words, { env: s3?.env });

async function ask(port: number, method: string, path: string, sent?: string): Promise<string> {
  const signal = AbortSignal.timeout(PATIENCE_MS);
  const answer = await fetch(`http://127.0.0.1:${port}${path}`, { method, body: sent, signal });
  if (!answer.ok) throw new Error(`${path}: ${answer.status} ${await answer.text()}`);
  return answer.text();
}

/** Passes requests on to S3. While `isFull`, it refuses writes as MinIO does. */
async function fillable(endpoint: string) {
  const state = { isFull: false, endpoint: '' };
  const server = createServer((asked, answer) => {
    const { method, headers, url } = asked;
    if (state.isFull && method === 'PUT') {
      const error = '<Error><Code>XMinioStorageFull</Code><Message>No space left</Message></Error>';
      asked.resume().once('end', () => answer.writeHead(507).end(error));
      return;
    }
    const passed = request(endpoint + url, { method, headers }, (got) =>
      got.pipe(answer.writeHead(got.statusCode!, got.headers)),
    );
    asked.pipe(passed.once('error', () => answer.destroy()));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  state.endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return state;
}

describe.runIf(testsWithS3)('a continuous backup to S3', () => {
  beforeAll(async () => {
    s3 = await startS3();
    const pair = await newKeyPair();
    publicKey = pair.publicKey;
    writeFileSync(keyFile, pair.secretKey, { mode: 0o600 });
    return () => s3.stop();
  });

  it('says that the target is full, serves clients meanwhile, and then catches up', async () => {
    const front = await fillable(s3.env.AWS_ENDPOINT_URL!);
    front.isFull = true;
    const archive = `${s3.url}/full`;
    const flags = ['--backup-to', archive, '--backup-encrypt-to', publicKey];
    const cluster = await Cluster.start(1, flags, {
      env: () => s3Environment(front.endpoint),
    });
    onTestFinished(() => cluster.stop());
    const member = cluster.members[0]!;
    const admin = ['--admin', `127.0.0.1:${member.ports.admin}`];
    const reaches = (condition: (report: BackupReport) => unknown) =>
      until(
        async () => Boolean(condition(await reportOf(member))),
        PATIENCE_MS,
        () => member.output,
      );
    const empty = await lockstep('backup', 'status', ...admin);
    expect(empty.output).toMatch(/Would be lost +possibly everything/);
    expect(empty.code).not.toBe(0);
    front.isFull = false;
    await reaches(({ backup, alarms }) => backup?.newest && alarms.length === 0);

    front.isFull = true;
    await redisCall(member, 'MSET', 'a', 1, 'b', 2);
    await reaches(({ alarms }) => alarms.some(({ id }) => id === 'backup-failing'));
    await reaches(({ backup }) => backup!.behindMs >= 1000);
    await redisCall(member, 'FLUSHALL');
    const [status, doctor] = await Promise.all([
      lockstep('backup', 'status', ...admin),
      lockstep('doctor', ...admin),
    ]);
    for (const { code, output } of [status, doctor]) {
      expect(output).toMatch(/The backup fails on n1: cannot write s3:.*No space left.*free space/);
      expect(code).not.toBe(0);
    }
    expect(status.output).toMatch(/Would be lost +the changes of the last .* \(2 revisions\)/);
    const metrics = await ask(member.ports.admin, 'GET', '/metrics');
    expect(metrics).toMatch(/^lockstep_backup_behind_seconds [1-9]/m);
    expect(metrics).toMatch(/^lockstep_backup_failures_total [1-9]/m);

    front.isFull = false;
    await reaches(({ backup, alarms }) => backup?.behindMs === 0 && alarms.length === 0);
    const [caughtUp, verified, listed, misnamed] = await Promise.all([
      lockstep('backup', 'status', ...admin),
      lockstep('backup', 'verify', archive, '--decrypt-with', keyFile),
      lockstep('backup', 'list', archive),
      lockstep('backup', 'restore', archive, '--at', 'newest'),
    ]);
    expect(misnamed).toEqual({ code: 2, output: expect.stringMatching(/snapshot restore/) });
    expect(caughtUp).toEqual({ code: 0, output: expect.stringMatching(/Would be lost +nothing/) });
    expect(verified.code, verified.output).toBe(0);
    expect(listed.output).toMatch(/Large deletions.*redis\/0/s);
  });

  it.runIf(isLong)(
    'outlives all members, after writes in four protocols and leader kills',
    async () => {
      const archive = `${s3.url}/destroyed`;
      const consulPorts = await freePorts(4);
      const consulOf = (name: string): number => consulPorts[Number(name.slice(1))]!;
      const env = (name: string) => ({
        ...s3.env,
        LOCKSTEP_LISTEN_CONSUL: `127.0.0.1:${consulOf(name)}`,
      });
      const flags = ['--backup-to', archive, '--backup-encrypt-to', publicKey];
      const cluster = await Cluster.start(3, [...flags, '--backup-snapshot-interval', '20s'], {
        env,
      });
      onTestFinished(() => cluster.stop());

      const protocols: Record<string, (member: Member, key: string) => Promise<unknown>> = {
        etcd: ({ ports }, key) =>
          ask(ports.etcd, 'POST', '/v3/kv/put', JSON.stringify({ key: btoa(key), value: 'dg==' })),
        async zookeeper({ ports }, key) {
          const client = await ZooKeeper.open(ports.zookeeper, 4000);
          const { error } = await client
            .call(Op.create, body.create(`/${key}`, 'v'))
            .finally(() => client.close());
          if (error !== 0) throw new Error(`error ${error}`);
        },
        redis: (member, key) => redisCall(member, 'SET', key, 'v'),
        consul: ({ name }, key) => ask(consulOf(name), 'PUT', `/v1/kv/${key}`, 'v'),
      };
      const tokenFrom = async (member: Member, name: string): Promise<number> =>
        Number(await redisCall(member, 'LOCK', 'ACQUIRE', name, 'owner', 'PX', 5000));
      const acknowledged: { protocol: string; key: string; atMs: number }[] = [];
      const tokens: number[] = [];
      let isWriting = true;
      const writers = Object.entries(protocols).map(async ([protocol, write]) => {
        for (let n = 0; isWriting; n++) {
          const [member, key] = [cluster.members[n % 3]!, `${protocol}-${n}`];
          try {
            await write(member, key);
            acknowledged.push({ protocol, key, atMs: performance.now() });
            tokens.push(await tokenFrom(member, `lock-${key}`));
          } catch {
            // The member was killed, or had no leader.
          }
          await pass(20);
        }
      });
      for (let kills = 0; kills < 3; kills++) {
        await pass(7000);
        const leader = await cluster.leader();
        await leader.stop('SIGKILL');
        await pass(3000);
        leader.start();
        await cluster.allHealthy();
      }
      // The last kill falls into the ten seconds, and has had no time to be made up for.
      await (await cluster.leader()).stop('SIGKILL');
      await pass(3000);
      const destroyedMs = performance.now();
      isWriting = false;
      await cluster.stop();
      await Promise.all(writers);

      const listed = await lockstep('backup', 'list', archive, '--json');
      expect(JSON.parse(listed.output).clusters).toMatchObject([{ gaps: [] }]);
      const verified = await lockstep('backup', 'verify', archive, '--decrypt-with', keyFile);
      expect(verified.code, verified.output).toBe(0);
      for (const [name, value] of Object.entries(s3.env)) vi.stubEnv(name, value);
      onTestFinished(() => void vi.unstubAllEnvs());
      const restored = await Cluster.start(3, flags, {
        ...restoring(archive, '--at', 'newest', '--decrypt-with', keyFile),
        env,
      });
      onTestFinished(() => restored.stop());
      const member = restored.members[0]!;
      const kept = new Set<string>();
      for (const protocol of Object.keys(protocols)) {
        for (let after: string | undefined = ''; after !== undefined;) {
          const query = new URLSearchParams({ protocol, flat: '1', ...(after && { after }) });
          const page = JSON.parse(await ask(member.ports.admin, 'GET', `/api/keys?${query}`));
          for (const { key } of page.entries) kept.add(key.replace(/^\//, ''));
          after = page.next;
        }
        const written = acknowledged.filter((one) => one.protocol === protocol);
        expect(written.length, protocol).toBeGreaterThan(20);
      }
      const lost = acknowledged.filter(({ key }) => !kept.has(key));
      const oldestMs = destroyedMs - (lost[0]?.atMs ?? destroyedMs);
      console.log(
        `lost ${lost.length} of ${acknowledged.length}, up to ${Math.round(oldestMs)} ms old`,
      );
      expect(oldestMs).toBeLessThan(10_000);
      expect(await tokenFrom(member, 'after')).toBeGreaterThan(Math.max(...tokens));

      // The successor stores its own backup beside the first.
      await until(async () => (await reportOf(member)).backup?.newest !== undefined, PATIENCE_MS);
      const { clusters } = JSON.parse((await lockstep('backup', 'list', archive, '--json')).output);
      expect(clusters).toHaveLength(2);
      expect(clusters).toContainEqual(JSON.parse(listed.output).clusters[0]);
    },
  );
});

it.runIf(isLong && testsWith('chromium'))(
  'clients that only renew leases cause no upload, and the console says up to date',
  async () => {
    const [consul = 0] = await freePorts(1);
    const flags = ['--backup-to', join(directory, 'idle'), '--backup-snapshot-interval', '5s'];
    const cluster = await Cluster.start(1, [...flags, '--listen-consul', `127.0.0.1:${consul}`]);
    onTestFinished(() => cluster.stop());
    const member = cluster.members[0]!;
    const { etcd, zookeeper, redis } = member.ports;
    const lease = await ask(etcd, 'POST', '/v3/lease/grant', '{"TTL":600}');
    const session = JSON.parse(await ask(consul, 'PUT', '/v1/session/create', '{"TTL":"600s"}'));
    const clients = [await ZooKeeper.attach(zookeeper, 40_000), await Redis.open(redis)] as const;
    for (const client of clients) onTestFinished(() => client.close());
    await clients[1].call('SUBSCRIBE', 'channel');
    const { revision } = (await member.status())!.self;
    await until(async () => {
      const { snapshot, newest, behindMs } = (await reportOf(member)).backup!;
      return snapshot?.revision === revision && newest!.at >= snapshot.at && behindMs === 0;
    }, PATIENCE_MS);

    const before = await reported(member, ({ unchecked }) => unchecked === undefined);
    expect(before.alarms).toEqual([]);
    for (let second = 0; second < 12; second++) {
      await ask(etcd, 'POST', '/v3/lease/keepalive', JSON.stringify({ ID: JSON.parse(lease).ID }));
      await ask(consul, 'PUT', `/v1/session/renew/${session.ID}`);
      await clients[0].call(Op.ping, body.none());
      await pass(1000);
    }
    const checks = { checkedAt: expect.any(Number), readBackAt: expect.any(Number) };
    expect(await reportOf(member)).toEqual({ ...before, backup: { ...before.backup, ...checks } });

    const browser = await launchBrowser();
    onTestFinished(() => browser.close());
    const page = await browser.newPage();
    await page.goto(`${consoleOf(member)}#/cluster`);
    await page.getByText(/Backup to .*idle: up to date, reaches back \d/).waitFor();
  },
);
