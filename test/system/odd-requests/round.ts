// One seed: odd requests to a real member, and then everything that it has stored is read back.
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { appendSafely, command } from '../../support/backup.ts';
import { Cluster, MAIN, type Member } from '../../support/cluster.ts';
import { freePort } from '../../support/ports.ts';
import { until } from '../../support/until.ts';
import { sendConsul } from './consul.ts';
import { Draw } from './draw.ts';
import { sendEtcd } from './etcd.ts';
import { REDIS_COMMANDS, sendRedis } from './redis.ts';
import type { Traffic } from './traffic.ts';
import { sendZooKeeper } from './zookeeper.ts';

/** A round takes a share of the Redis commands. This many seeds in a row cover them all. */
const SHARES = 10;

/** An exception that an adapter has caught, or a command that apply could not decode. */
const EXCEPTION =
  /(Type|Range|Format|Invariant|System)Error|Cannot (read|convert|mix)|\.\w+ is not a function|It must be >=|"code":13|internal error|\(malformed\)|leader changed/i;

/** By protocol and command. */
export type Counts = Map<string, { sent: number; accepted: number }>;

export async function runRound(
  seed: number,
  size: number,
  counts: Counts,
  main = MAIN,
): Promise<void> {
  const scratch = mkdtempSync(join(tmpdir(), 'lockstep-test-'));
  const [archive, snapshot] = [join(scratch, 'archive'), join(scratch, 'snapshot')];
  const consul = await freePort();
  const flags = ['--backup-to', archive, '--listen-consul', `127.0.0.1:${consul}`];
  const cluster = await Cluster.start(1, [...flags, '--request-timeout', '60s'], { main });
  const [member] = cluster.members as [Member];
  const ports = { ...member.ports, consul };
  member.outputMax = 1_000_000;

  const traffic = (protocol: keyof typeof ports): Traffic => ({
    draw: new Draw(`${protocol} ${seed}`),
    port: ports[protocol],
    size,
    answered(name, isAccepted, reply = '') {
      const { sent = 0, accepted = 0 } = counts.get(`${protocol} ${name}`) ?? {};
      counts.set(`${protocol} ${name}`, {
        sent: sent + 1,
        accepted: accepted + Number(isAccepted),
      });
      assert(!EXCEPTION.test(reply.slice(0, 1000)), `${name}: ${reply.slice(0, 1000)}`);
    },
  });
  const succeeds = async (...words: string[]): Promise<void> => {
    const { code, output } = await command(words, { main });
    assert.equal(code, 0, `lockstep ${words.join(' ')}: ${output}`);
  };
  // A member rebuilds an unreadable checkpoint from its log if it can, and only its output says so.
  const checkOutput = (): void => {
    const fault = /^.*(damaged|stopped:|\bat .+:\d+\)).*/m.exec(member.output);
    assert(fault === null && member.running, fault?.[0] ?? 'the member has exited');
  };

  try {
    // The backup's snapshot is now taken, so a restore applies every request again.
    await appendSafely(member, 'first');
    const share = REDIS_COMMANDS.filter((_, at) => at % SHARES === seed % SHARES);
    const revisits = [
      await sendEtcd(traffic('etcd')),
      await sendZooKeeper(traffic('zookeeper')),
      await sendConsul(traffic('consul')),
      await sendRedis(traffic('redis'), share),
    ];
    // Loading a snapshot or a checkpoint compares its rows with the member's state hash.
    await succeeds('snapshot', 'save', snapshot, '--admin', `127.0.0.1:${ports.admin}`);
    await succeeds('snapshot', 'restore', snapshot, '--data-dir', join(scratch, 'from-snapshot'));
    await member.stop('SIGTERM');
    member.start();
    await until(async () => !member.running || (await member.healthy()), 120_000);
    checkOutput();
    // A value that has changed in the checkpoint now gives another hash than the backup's replay.
    for (const revisit of revisits) await revisit();
    await succeeds('history', '--admin', `127.0.0.1:${ports.admin}`);
    await appendSafely(member, 'last');
    await succeeds('snapshot', 'restore', archive, '--data-dir', join(scratch, 'from-archive'));
    checkOutput();
  } catch (cause) {
    throw new Error(`seed ${seed}: ${(cause as Error).message}\n${member.output.slice(-2000)}`, {
      cause,
    });
  } finally {
    await cluster.stop();
    rmSync(scratch, { recursive: true });
  }
}
