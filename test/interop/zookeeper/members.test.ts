import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { ErrorCode } from '../../../packages/adapter-zookeeper/src/wire/errors.ts';
import { OpCode, Xid } from '../../../packages/adapter-zookeeper/src/wire/opcodes.ts';
import { body } from '../../../packages/adapter-zookeeper/test/frames.ts';
import { SocketClient } from '../../../packages/adapter-zookeeper/test/socket-client.ts';
import { Cluster, type Member } from '../../support/cluster.ts';
import { freePort } from '../../support/ports.ts';
import { isLong } from '../../support/rounds.ts';
import { until } from '../../support/until.ts';

const CONFIG = '/zookeeper/config';
/** Of `super:test`, as ZooKeeper's own tool prints it. */
const SUPER_DIGEST = 'super:D/InIHSb7yEEbrWz8b9l71RjZJU=';

describe('a cluster that a zoo.cfg has set up', () => {
  const directory = mkdtempSync(join(tmpdir(), 'zoo-cfg-'));
  let cluster: Cluster;

  beforeAll(async () => {
    const path = join(directory, 'zoo.cfg');
    const lines = [
      ...['reconfigEnabled=true', 'readonlymode.enabled=true', 'enforceQuota=true'],
      `DigestAuthenticationProvider.superDigest=${SUPER_DIGEST}`,
    ];
    writeFileSync(path, lines.join('\n'));
    cluster = await Cluster.start(3, ['--zoo-cfg', path]);
  });
  afterAll(async () => {
    await cluster?.stop();
    rmSync(directory, { recursive: true });
  });

  const dial = ({ ports }: Member) => SocketClient.dial(`127.0.0.1:${ports.zookeeper}`);

  async function members(client: SocketClient): Promise<string[]> {
    await client.ask(OpCode.Sync, body.path(CONFIG));
    const { reply } = await client.ask(OpCode.GetData, body.read(CONFIG, true));
    const lines = Buffer.from(reply.body.buffer() ?? [])
      .toString()
      .split('\n');
    return lines.slice(0, -1).map((line) => line.replace(/;.*/, ''));
  }

  it.runIf(isLong)('enforces quotas', async () => {
    const client = await dial(cluster.members[0]!);
    await client.handshake();
    const quota = '/zookeeper/quota/q';
    for (const [path, data] of [
      ['/q', ''],
      [quota, ''],
      [`${quota}/zookeeper_limits`, 'count=-1,bytes=-1=;byteHardLimit=3'],
      [`${quota}/zookeeper_stats`, 'count=0,bytes=0'],
    ] as const) {
      await client.ask(OpCode.Create, body.create(path, data));
    }
    // The leader seeds the option once all members have said that they know it.
    let data = 'long';
    await until(async () => {
      data += '.';
      const { reply } = await client.ask(OpCode.SetData, body.setData('/q', data));
      return reply.error === ErrorCode.QuotaExceeded;
    }, 60_000);
    client.socket.destroy();
  });

  it('takes members in and lets them go by reconfig, and tells who watches', async () => {
    const client = await dial(cluster.members[0]!);
    await client.handshake();
    const before = await members(client);
    expect(before).toHaveLength(3);
    const peer = `127.0.0.1:${await freePort()}`;
    const joining = `server.4=${peer}:3888:observer;127.0.0.1:2181`;
    const refused = await client.ask(OpCode.Reconfig, body.reconfig({ joining }));
    expect(refused.reply.error).toBe(ErrorCode.NoAuth);
    await client.ask(OpCode.Auth, body.auth('digest', 'super:test'), Xid.Auth);
    const added = await client.ask(OpCode.Reconfig, body.reconfig({ joining }));
    expect(added.reply.error).toBe(0);
    expect(added.events).toMatchObject([{ type: 3, path: CONFIG }]);
    expect(await members(client)).toEqual([...before, `server.4=${peer}:3888:observer`]);
    const stale = await client.ask(OpCode.Reconfig, body.reconfig({ leaving: '4', version: 1 }));
    expect(stale.reply.error).toBe(ErrorCode.BadVersion);
    const removed = await client.ask(OpCode.Reconfig, body.reconfig({ leaving: '4' }));
    expect(removed.reply.error).toBe(0);
    expect(await members(client)).toEqual(before);
    client.socket.destroy();
  });

  it('tells monitoring how its members stand', async () => {
    const word = async (text: string, member: Member): Promise<string> => {
      const client = await dial(member);
      client.socket.write(text);
      await client.closed;
      return client.received.toString();
    };
    const leader = await cluster.leader();
    const follower = cluster.members.find((member) => member !== leader)!;
    expect(await word('mntr', leader)).toMatch(/\nzk_peer_state\tleading - broadcast\n/);
    expect(await word('mntr', follower)).toMatch(/\nzk_peer_state\tfollowing - broadcast\n/);
    const peers =
      'initLimit=\\d+\nsyncLimit=\\d+\nelectionAlg=3\nelectionPort=\\d+\nquorumPort=\\d+';
    const lines = '(server\\.\\d=\\S+\n){3}version=[0-9a-f]+$';
    expect(await word('conf', leader)).toMatch(
      new RegExp(`\n${peers}\npeerType=0\nmembership: \n${lines}`),
    );
  });

  it('is read on where no majority is left, until it is back', async () => {
    const [last, ...others] = cluster.members;
    const writer = await dial(last!);
    await writer.handshake();
    await writer.ask(OpCode.Create, body.create('/kept', 'x'));
    await Promise.all(others.map((member) => member.stop('SIGKILL')));
    await writer.closed;
    const address = `127.0.0.1:${last!.ports.zookeeper}`;
    await until(async () => (await SocketClient.word(address, 'isro')) === 'ro', 60_000);
    const reader = await dial(last!);
    expect((await reader.handshake({ readOnly: true })).readOnly).toBe(true);
    expect((await reader.ask(OpCode.GetData, body.read('/kept'))).reply.error).toBe(0);
    const { reply } = await reader.ask(OpCode.SetData, body.setData('/kept', 'y'));
    expect(reply.error).toBe(ErrorCode.NotReadOnly);
    for (const member of others) member.start();
    await reader.closed;
    await until(async () => {
      const client = await dial(last!);
      const opened = await client.handshake().catch(() => undefined);
      client.socket.destroy();
      return opened?.readOnly === false;
    }, 60_000);
  });
});
