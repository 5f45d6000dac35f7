import { expect, it, onTestFinished } from 'vitest';
import { lockstep } from '../../apps/lockstep/test/run-command.ts';
import { Cluster } from '../support/cluster.ts';

it('`doctor` names members whose addresses were swapped', async () => {
  const cluster = await Cluster.start(2);
  onTestFinished(() => cluster.stop());
  const [n1, n2] = cluster.members;
  await Promise.all([n1.stop('SIGTERM'), n2.stop('SIGTERM')]);
  for (const [member, other] of [
    [n1, n2],
    [n2, n1],
  ]) {
    (member.args as string[]).push('--listen-peer', `127.0.0.1:${other.ports.peer}`);
    member.start();
  }
  const doctor = async () =>
    (await lockstep('doctor', '--admin', `127.0.0.1:${n1.ports.admin}`)).out;
  await expect
    .poll(doctor, { timeout: 60_000, interval: 500 })
    .toContain(`n1 answers at 127.0.0.1:${n2.ports.peer}, the peer address of n2`);
});
