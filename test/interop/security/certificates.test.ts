// @module-tag release

// Runs the table of certificate situations against etcd, and against every TLS port of Lockstep.
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, connect } from 'node:net';
import { createServer } from 'node:tls';
import { promisify } from 'node:util';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import type { Issued } from '../../support/pki.ts';
import { isLong } from '../../support/rounds.ts';
import { ETCD_NEWEST } from '../etcd-targets.ts';
import {
  ada,
  BASE,
  type Client,
  OUTGOING,
  optionsOf,
  SETUPS,
  scratch,
  WAITING,
} from './certificate-situations.ts';
import { CERTIFICATES } from './differences.ts';
import { type Start, startEtcd, startLockstep, type TlsServer, visit } from './tls-servers.ts';

const { directory } = scratch;
afterAll(() => scratch.remove());

async function started(start: (how: Start) => Promise<TlsServer>, how: Start): Promise<TlsServer> {
  const server = await start(how);
  onTestFinished(() => server.stop());
  return server;
}

/** For each server, the outcome by the name of the port. */
async function outcomesOf(client: Client, servers: readonly TlsServer[]) {
  const isUp = await Promise.all(servers.map((server) => server.started));
  const open = servers.flatMap(({ ports }, i) => (isUp[i] ? ports : []));
  const outcomes = await client(open);
  return servers.map(({ ports }) =>
    Object.fromEntries(
      ports.map((port) => [port.name, outcomes[open.indexOf(port)] ?? 'no start']),
    ),
  );
}

function expectListed(name: string, ours: unknown, etcd: unknown): void {
  const text = `${name}: Lockstep ${JSON.stringify(ours)}, etcd ${JSON.stringify(etcd)}; listed`;
  expect.soft(name in CERTIFICATES, text).toBe(JSON.stringify(ours) !== JSON.stringify(etcd));
}

/** Stands in for another member; tells what the first member to connect makes of it. */
async function otherMember({ cert, key }: Issued) {
  const server = createServer({ cert, key, requestCert: true, rejectUnauthorized: false });
  const outcome = new Promise<string>((resolve) => {
    let closed = 0;
    // One connection may also end because the member is busy.
    server.on('connection', (tcp) => tcp.on('close', () => ++closed === 4 && resolve('refuses')));
    server.on('secureConnection', (socket) => {
      const name = socket.getPeerCertificate().subject?.CN;
      socket.on('error', () => {});
      socket.on('data', () => {
        resolve(`connects as ${name}`);
        socket.destroy();
      });
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return { port: (server.address() as AddressInfo).port, outcome };
}

describe.runIf(ETCD_NEWEST !== undefined || process.env.CI !== undefined)('as in etcd', () => {
  const setups = SETUPS.filter(({ isAlways }) => isLong || isAlways);
  it.each(setups.map((setup) => [setup.rows[0]![0], setup] as const))('%s', async (_, setup) => {
    const how = { flags: { ...BASE, ...setup.flags }, directory };
    const servers = [await started(startLockstep, how), await started(startEtcd, how)];
    const results: ReturnType<typeof outcomesOf>[] = [];
    for (const [, client] of setup.rows) {
      results.push(outcomesOf(client, servers));
      if (!WAITING.has(client)) await results.at(-1);
    }
    for (const [i, [ours, etcd]] of (await Promise.all(results)).entries()) {
      const [name, , expected, peer = expected] = setup.rows[i]!;
      const everywhere = Object.fromEntries(Object.keys(ours!).map((port) => [port, expected]));
      expect.soft(ours, name).toEqual({ ...everywhere, peer });
      expectListed(name, [ours!.etcd, ours!.peer], [etcd!.etcd, etcd!.peer]);
    }
  });

  it.runIf(isLong)('outgoing peer connections', async () => {
    const [ours, etcd] = await Promise.all(
      [startLockstep, startEtcd].map(async (start) => {
        const others = await Promise.all(OUTGOING.rows.map(([, issued]) => otherMember(issued)));
        const ports = others.map(({ port }) => port);
        const server = await started(start, { flags: OUTGOING.flags, directory, others: ports });
        const ended = server.started.then(() => 'no start');
        return Promise.all(others.map(({ outcome }) => Promise.race([outcome, ended])));
      }),
    );
    for (const [i, [name, , expected]] of OUTGOING.rows.entries()) {
      expect.soft(ours![i], name).toBe(expected);
      expectListed(name, ours![i], etcd![i]);
    }
  });

  it('the table has every TLS flag of etcd, and a row for every listed difference', async () => {
    const { stdout, stderr } = await promisify(execFile)(ETCD_NEWEST!, ['--help']);
    const flags = (stdout + stderr).match(/(?<=^ +--)(?!discovery)[\w-]+/gm) ?? [];
    const ofTls = flags.filter((flag) => /tls|cert|key-file|ca-file|crl|cipher|-san-/.test(flag));
    const used = [{ flags: BASE }, OUTGOING, ...SETUPS].flatMap((one) => Object.keys(one.flags));
    expect(used).toEqual(expect.arrayContaining([...ofTls, 'cipher-suites']));
    expect(ofTls).toContain('peer-crl-file');
    const rows = [OUTGOING, ...SETUPS].flatMap(({ rows }) => rows.map(([name]) => name));
    expect(rows).toEqual(expect.arrayContaining(Object.keys(CERTIFICATES)));
  });
});

it('unfinished handshakes lock nobody out when files are few', async () => {
  const server = await started(startLockstep, { flags: BASE, directory, openFilesMax: 512 });
  expect(await server.started).toBe(true);
  for (const flooded of server.ports) {
    const silent = Array.from({ length: 520 }, () => connect(flooded.port, '127.0.0.1'));
    await Promise.all(
      silent.map((socket) =>
        once(
          socket.on('error', () => {}),
          'connect',
        ),
      ),
    );
    // The flooded port first: its answer shows that the member has taken all the others.
    for (const port of [flooded, ...server.ports]) {
      const { outcome } = await visit(port, optionsOf(ada));
      expect.soft(outcome, `${port.name} while ${flooded.name} is flooded`).toBe('served');
    }
    for (const socket of silent) socket.destroy();
  }
  expect(server.output()).toContain('too many TLS handshakes are unfinished');
});
