// @module-tag search

// Consul's clients know one address, so users put a load balancer in front of the members.
import type { Socket } from 'node:net';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, it, onTestFinished } from 'vitest';
import type { Member } from '../../support/cluster.ts';
import { Relay } from '../../support/relay.ts';
import { isLong } from '../../support/rounds.ts';
import { TOOLS } from '../../support/tools.ts';
import { pass } from '../../support/until.ts';
import { Command } from './command.ts';
import { CONSUL, ConsulCluster, clientEnvironment, testsWithFile } from './servers.ts';

const GO = join(TOOLS, 'consul-api');
const PYTHON = join(TOOLS, 'py-consul', 'bin', 'python');
const program = (name: string): string =>
  fileURLToPath(new URL(`./clients/${name}`, import.meta.url));

/** A session of 15 s that is not renewed has ended after twice as long. */
const SESSIONS_END_MS = 35_000;

/** A TCP load balancer: the client goes to the first of the addresses that accepts it. */
function forward(client: Socket, relay: Relay, [target, ...others]: readonly string[]): unknown {
  if (target === undefined) return client.destroy();
  const member = relay.connect(Number(target.split(':')[1]));
  const tryNext = () => forward(client, relay, others);
  return member.once('close', tryNext).once('connect', () => {
    member.off('close', tryNext).once('close', () => client.destroy());
    client.once('close', () => member.destroy());
    client.pipe(member).pipe(client);
  });
}

it.runIf(isLong && [CONSUL, GO, PYTHON].every(testsWithFile))(
  'clients keep their locks when their own member is killed, a follower and then the leader',
  async () => {
    const ours = await ConsulCluster.start(3);
    onTestFinished(() => ours.stop());
    const { cluster } = ours;
    const [follower, leader] = [await cluster.follower(), await cluster.leader()];
    const third = cluster.members.find((one) => one !== follower && one !== leader)!;
    const addressesOf = (...members: Member[]) => members.map((one) => ours.addressOf(one));
    let targets = addressesOf(follower, leader, third);
    const balancer = await Relay.open((client, relay) => forward(client, relay, targets));
    onTestFinished(() => balancer.close());
    const { address } = balancer;

    const lock = [CONSUL, 'lock', '-pass-stdin'];
    const holders = [
      [...lock, 'held/cli', 'echo held; cat'],
      [...lock, '-n=2', 'held/cli-slots', 'echo held; cat'],
      [GO, address, 'hold'],
      [PYTHON, program('py_consul_holder.py'), address],
      [process.execPath, program('npm-consul-holder.mjs'), address],
    ].map((words) => new Command(words, { env: clientEnvironment(address) }));
    for (const holder of holders) await holder.prints('held\n');
    const held = async () => {
      const answer = await fetch(`http://${ours.addressOf(third)}/v1/kv/held/?recurse`);
      const entries = (await answer.json()) as { Session?: string }[];
      return entries.filter(({ Session }) => Session !== undefined);
    };
    const before = await held();
    expect(before).toHaveLength(6);

    await follower.stop('SIGKILL');
    targets = addressesOf(leader, third, follower);
    // Every client has renewed its session at its next member.
    await pass(10_000);
    follower.start();
    await cluster.allHealthy();
    await leader.stop('SIGKILL');
    await pass(SESSIONS_END_MS);

    const ended = holders.filter(({ process }) => process.exitCode !== null);
    expect(ended.map(({ output }) => output)).toEqual([]);
    expect(await held()).toEqual(before);
    for (const holder of holders) holder.process.stdin!.end();
    for (const holder of holders) await holder.succeeds();
    expect(await held()).toEqual([]);
  },
  240_000,
);
