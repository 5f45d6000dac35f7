// The lock libraries of all protocols share one bridged name. Beside the members' faults, each
// client in turn is paused while it holds the lock, until the lock has gone to another.
import { Fleet } from '../../interop/bridge/fleet.ts';
import { violationsOf } from '../../interop/bridge/judge.ts';
import { pass, until } from '../../support/until.ts';
import type { Supervisor } from '../supervisor.ts';

const PATIENCE_MS = 300_000;
const BETWEEN_PAUSES_MS = 10_000;

export async function bridge(supervisor: Supervisor): Promise<void> {
  const { plan, clients } = supervisor;
  const nodes = await supervisor.start();
  const fleet = new Fleet(nodes.cluster!, { leaseMs: plan.limits!.LEASE_MS!, holdMs: 100 });
  supervisor.cleanUp.defer(() => fleet.stop());
  await fleet.start(plan.workers!, clients);
  await fleet.everyClientWrites(2, PATIENCE_MS);

  let isOver = false;
  async function pauseHolders(): Promise<void> {
    for (let i = supervisor.seed; !isOver; i++) {
      fleet.pauseNext = fleet.clients[i % fleet.clients.length];
      const describe = (): string => `the lock leaves ${fleet.pauseNext}, which is paused`;
      await until(() => fleet.pauseNext === undefined, PATIENCE_MS, describe);
      for (let ms = 0; ms < BETWEEN_PAUSES_MS && !isOver; ms += 100) await pass(100);
    }
  }
  await Promise.all([pauseHolders(), supervisor.strikeAll(nodes).finally(() => (isOver = true))]);
  await fleet.everyClientWrites(2, PATIENCE_MS);
  await fleet.stop();

  const { turns } = fleet.resource;
  for (const [client, own] of Map.groupBy(turns, (turn) => turn.client)) {
    const stale = own.filter((turn) => turn.isAccepted === false).length;
    const wait = Math.max(...own.map(({ asked, entered }) => entered - asked)) / 1e9;
    supervisor.log(`${client}: ${own.length} turns, ${stale} stale, waited ${wait.toFixed(1)} s`);
  }
  for (const [line, count] of fleet.errors) supervisor.log(`${count} × ${line}`);
  for (const turn of turns) supervisor.note(JSON.stringify(turn), 'turns');
  for (const line of violationsOf(fleet.resource, fleet.pauses)) supervisor.violated(line);
  if (turns.every(({ isAccepted }) => isAccepted !== false)) {
    supervisor.violated('no write of a paused holder was rejected');
  }
}
