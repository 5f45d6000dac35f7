// @module-tag release

import { execFileSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { OpCode, Xid } from '../../packages/adapter-zookeeper/src/wire/opcodes.ts';
import { body } from '../../packages/adapter-zookeeper/test/frames.ts';
import { SocketClient } from '../../packages/adapter-zookeeper/test/socket-client.ts';
import { MAIN, type Member } from '../support/cluster.ts';
import { Ensemble } from '../support/ensemble.ts';
import { previousBuild, RELEASES } from '../support/previous-build.ts';
import { isLong } from '../support/rounds.ts';
import { until } from '../support/until.ts';

const SETTINGS = [
  'reconfigEnabled=true',
  '4lw.commands.whitelist=conf',
  'DigestAuthenticationProvider.superDigest=super:D/InIHSb7yEEbrWz8b9l71RjZJU=',
];

const dial = ({ ports }: Member) => SocketClient.dial(`127.0.0.1:${ports.zookeeper}`);
const lockstep = (...words: string[]) => execFileSync(process.execPath, [MAIN, ...words]);

const word = ({ ports }: Member, text: string) =>
  SocketClient.word(`127.0.0.1:${ports.zookeeper}`, text);

async function asSuper<T>(member: Member, use: (client: SocketClient) => Promise<T>): Promise<T> {
  const client = await dial(member);
  await client.handshake({ timeoutMs: 60_000 });
  await client.ask(OpCode.Auth, body.auth('digest', 'super:test'), Xid.Auth);
  return use(client).finally(() => client.socket.destroy());
}

const config = (member: Member) =>
  asSuper(member, async (client) => {
    await client.ask(OpCode.Sync, body.path('/'));
    const { reply } = await client.ask(OpCode.GetData, body.read('/zookeeper/config'));
    return String(Buffer.from(reply.body.buffer() ?? []))
      .split('\n')
      .slice(0, -1);
  });

const reconfig = (member: Member, change: { joining?: string; leaving?: string }) =>
  asSuper(member, async (client) => {
    const { reply } = await client.ask(OpCode.Reconfig, body.reconfig(change));
    return reply.error;
  });

/** Peer addresses by name, once every member has started and all addresses are known. */
async function peerAddresses(member: Member): Promise<Record<string, string>> {
  let rows: { name: string; peerAddress: string }[] = [];
  await until(async () => {
    const answer = await fetch(`http://127.0.0.1:${member.ports.admin}/members`);
    rows = answer.ok ? ((await answer.json()) as { members: typeof rows }).members : [];
    return rows.length > 0 && rows.every(({ peerAddress }) => peerAddress !== '');
  }, 60_000);
  return Object.fromEntries(rows.map(({ name, peerAddress }) => [name, peerAddress]));
}

describe('an ensemble of servers 0 and 1 with the observers 2 and 10', () => {
  let zoo: Ensemble;
  const roles = { 0: 'participant', 1: 'participant', 2: 'observer', 10: 'observer' };
  const linesOf = (own?: number) =>
    Object.entries(roles).map(([id, role]) =>
      zoo.line(Number(id), role, Number(id) === own ? 'localhost' : '127.0.0.1'),
    );

  beforeAll(async () => {
    zoo = await Ensemble.of([0, 1, 2, 10, 7]);
    // Servers 0 and 2 spell their own host differently, and so does 1, which listens elsewhere.
    const peer = `--listen-peer=127.0.0.1:${zoo.server(1).ports.peer}`;
    (zoo.server(1).args as string[]).push(peer);
    const everywhere = linesOf(1).map((line) => line.replace('localhost', '0.0.0.0'));
    zoo.configure(1, [...SETTINGS, ...everywhere]);
    for (const id of [0, 2, 10]) zoo.configure(id, [...SETTINGS, ...linesOf(id)]);
    // Two of four servers: a majority only if observers have no vote.
    await zoo.start(0, 1);
    await zoo.start(2, 10);
  });
  afterAll(() => zoo?.stop());

  it('reports the configured ids, ports and roles, and no client address', async () => {
    await peerAddresses(zoo.server(1));
    expect(await config(zoo.server(1))).toEqual(linesOf());
    expect(await word(zoo.server(10), 'conf')).toContain('\nserverId=10\n');
    expect(await word(zoo.server(10), 'srvr')).toContain('\nMode: observer\n');
  });

  it('records the address at which the others reach each member', async () => {
    const expected = [0, 1, 2, 10].map((id) => [
      `n${id}`,
      `127.0.0.1:${zoo.server(id).ports.peer}`,
    ]);
    expect(await peerAddresses(zoo.server(0))).toEqual(Object.fromEntries(expected));
  });

  it('removes the server whose myid is named', async () => {
    expect(await reconfig(zoo.server(1), { leaving: '2' })).toBe(0);
    await until(() => zoo.server(2).exitCode !== undefined, 60_000);
    expect(await config(zoo.server(1))).toEqual(linesOf().toSpliced(2, 1));
  });

  it('takes in a server that was started first, under its own id', async () => {
    const line = `${zoo.line(7, 'observer')};127.0.0.1:${zoo.server(7).ports.zookeeper}`;
    zoo.configure(7, [...SETTINGS, ...linesOf().slice(0, 2), line]);
    zoo.server(7).start();
    await until(() => zoo.server(7).output.includes('reconfig'), 60_000);
    expect(await reconfig(zoo.server(1), { joining: line })).toBe(0);
    await zoo.healthy(7);
    expect(await config(zoo.server(1))).toEqual(linesOf().toSpliced(2, 1, line));
    expect(await word(zoo.server(7), 'conf')).toContain('\nserverId=7\n');
  });

  it('restarts a member whose zoo.cfg lists the new servers', async () => {
    await zoo.server(10).stop();
    zoo.configure(10, [...SETTINGS, ...linesOf().toSpliced(2, 1, zoo.line(7, 'observer'))]);
    await zoo.start(10);
    expect(zoo.server(10).output).not.toContain('differ');
    expect(await config(zoo.server(10))).toEqual(await config(zoo.server(1)));
  });

  it.runIf(isLong)('takes a removed server in again with an empty directory', async () => {
    rmSync(join(zoo.dataDir(2), 'lockstep'), { recursive: true });
    zoo.server(2).start();
    const joining = `${zoo.line(2)};127.0.0.1:${zoo.server(2).ports.zookeeper}`;
    expect(await reconfig(zoo.server(1), { joining })).toBe(0);
    await zoo.healthy(2);
    await until(
      async () => /Mode: (follower|leader)/.test(await word(zoo.server(2), 'srvr')),
      60_000,
    );
  });

  it.runIf(isLong)('starts from a snapshot that each server restores by its own list', async () => {
    const file = join(zoo.directory, 'backup');
    await asSuper(zoo.server(0), (client) => client.ask(OpCode.Create, body.create('/kept')));
    lockstep('snapshot', 'save', file, '--admin', `127.0.0.1:${zoo.server(0).ports.admin}`);
    for (const id of [0, 1, 2, 7, 10]) await zoo.server(id).stop();
    for (const id of [0, 1]) {
      const directory = join(zoo.dataDir(id), 'lockstep');
      rmSync(directory, { recursive: true });
      const list = linesOf(id).map((line) => line.replace(/server\.(.*):\d+(:\w+)$/, 'n$1$2'));
      const flags = ['--name', `n${id}`, '--data-dir', directory, '--initial-cluster', list.join()];
      lockstep('snapshot', 'restore', file, ...flags);
    }
    await zoo.start(0, 1);
    const read = (client: SocketClient) => client.ask(OpCode.Exists, body.read('/kept'));
    expect((await asSuper(zoo.server(1), read)).reply.error).toBe(0);
  });

  it.runIf(isLong)('recovers from one server', async () => {
    for (const id of [0, 1]) await zoo.server(id).stop();
    lockstep('recover', '--yes', '--data-dir', join(zoo.dataDir(0), 'lockstep'));
    await zoo.start(0);
    const n0 = `localhost:${zoo.server(0).ports.peer}`;
    expect(await peerAddresses(zoo.server(0))).toEqual({ n0 });
  });
});

const previous = isLong ? previousBuild(RELEASES[1]).main : undefined;

describe.runIf(previous !== undefined)('an ensemble that release 0.2.0 formed', () => {
  let zoo: Ensemble;
  afterAll(() => zoo?.stop());

  it('keeps its identity, takes in its last server, and can demote its observer', async () => {
    zoo = await Ensemble.of([0, 1, 2]);
    const lines = [zoo.line(0), zoo.line(1), zoo.line(2, 'observer')];
    for (const id of [0, 1, 2]) zoo.configure(id, [...SETTINGS, ...lines]);
    for (const id of [0, 1]) zoo.server(id).main = previous!;
    await zoo.start(0, 1);
    for (const id of [0, 1]) {
      await zoo.server(id).stop();
      zoo.server(id).main = MAIN;
    }
    await zoo.start(0, 1);
    await zoo.start(2);
    expect(await config(zoo.server(0))).toEqual([...lines.slice(0, 2), zoo.line(2)]);
    await until(() => /n2 is configured as an observer/.test(zoo.server(0).output), 60_000);
    const joining = `${lines[2]};127.0.0.1:${zoo.server(2).ports.zookeeper}`;
    expect(await reconfig(zoo.server(0), { joining })).toBe(0);
    await until(async () => (await word(zoo.server(2), 'srvr')).includes('observer'), 60_000);
  });
});
