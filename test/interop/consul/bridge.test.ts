// @module-tag search

// `consul lock` joins the fleet of ../bridge, whose checker looks for two holders, tokens that do
// not rise, and lost writes.
import { createInterface } from 'node:readline';
import { expect, it, onTestFinished } from 'vitest';
import { isLong } from '../../support/rounds.ts';
import { Fleet, PYTHON_WORKERS } from '../bridge/fleet.ts';
import { violationsOf } from '../bridge/judge.ts';
import type { Resource } from '../bridge/resource.ts';
import { Command } from './command.ts';
import { CONSUL, ConsulCluster, clientEnvironment, testsWithFile } from './servers.ts';

const CONTENDERS = ['consul-1', 'consul-2'];

/** One process for each turn. It holds the lock until its child has read a line. */
async function takeTurn(client: string, address: string, resource: Resource): Promise<void> {
  const words = [CONSUL, 'lock', '-pass-stdin', 'job', 'echo held; read line'];
  const command = new Command(words, { env: clientEnvironment(address) });
  for await (const _ of createInterface(command.process.stdout!)) {
    const { headers } = await fetch(`http://${address}/v1/kv/job/.lock?consistent`);
    await resource.read(client, Number(headers.get('x-lockstep-token') ?? Number.NaN));
    await resource.write(client);
    command.process.stdin!.end('\n');
  }
  await command.succeeds();
}

it.runIf(isLong && testsWithFile(CONSUL))(
  'consul lock, etcdctl, kazoo and redis-py exclude each other on a bridged name, and all get turns',
  async () => {
    const ours = await ConsulCluster.start(3);
    const fleet = new Fleet(ours.cluster, { leaseMs: 30_000, holdMs: 50 });
    onTestFinished(() => fleet.stop().then(() => ours.stop()));
    await fleet.start(PYTHON_WORKERS);
    fleet.clients.push(...CONTENDERS);
    const address = await ours.followerAddress();
    let isOver = false;
    const contend = async (client: string): Promise<void> => {
      while (!isOver) await takeTurn(client, address, fleet.resource);
    };
    const run = async (): Promise<void> => {
      await fleet.everyClientWrites(10, 150_000);
      await ours.killLeader();
      await fleet.everyClientWrites(10, 150_000);
      isOver = true;
    };
    await Promise.all([run(), ...CONTENDERS.map(contend)]);
    await fleet.stop();

    const { turns } = fleet.resource;
    const countOf = (client: string) => turns.filter((turn) => turn.client === client).length;
    console.log(`turns: ${fleet.clients.map((one) => `${one} ${countOf(one)}`).join(', ')}`);
    expect(violationsOf(fleet.resource, [])).toEqual([]);
  },
);
