// @module-tag search
// @module-tag long

import { expect, it, onTestFinished } from 'vitest';
import { ALL_PROGRAMS, Fleet } from '../interop/bridge/fleet.ts';
import { violationsOf } from '../interop/bridge/judge.ts';
import { Cluster } from '../support/cluster.ts';
import { freePort } from '../support/ports.ts';
import { isLong } from '../support/rounds.ts';
import { pass } from '../support/until.ts';
import { FAULTS, Nemesis } from './nemesis.ts';
import { PeerNetwork } from './peer-network.ts';
import { Random } from './random.ts';

const SECONDS = Number(process.env.LOCKSTEP_CHAOS_SECONDS ?? 600);
const SEED = Number(process.env.LOCKSTEP_SEED ?? 1);
const MEMBER_FAULTS = FAULTS.filter((fault) => /^(kill|pause|cut|silence)/.test(fault));
/** Twice the longest fault, so that only a pause of the holder costs it the lock. */
const LEASE_MS = 10_000;
const BETWEEN_PAUSES_MS = 15_000;
const START_WITHIN_MS = 300_000;
const TURN_WITHIN_MS = 120_000;

/** Pauses each client in turn while it holds the lock. */
async function pauseHolders(fleet: Fleet, stopping: () => boolean): Promise<void> {
  for (let i = 0; !stopping(); i++) {
    fleet.pauseNext = fleet.clients[i % fleet.clients.length];
    while (fleet.pauseNext !== undefined && !stopping()) await pass(100);
    for (let ms = 0; ms < BETWEEN_PAUSES_MS && !stopping(); ms += 100) await pass(100);
  }
}

function report({ clients, resource, errors }: Fleet): string[] {
  const lines = clients.map((client) => {
    const turns = resource.turns.filter((turn) => turn.client === client);
    const stale = turns.filter((turn) => turn.isAccepted === false).length;
    const wait = Math.max(0, ...turns.map(({ asked, entered }) => entered - asked)) / 1e9;
    return `${client}: ${turns.length} turns, ${stale} stale, longest wait ${wait.toFixed(1)} s`;
  });
  return [...lines, ...[...errors].map(([line, count]) => `${count} × ${line}`)];
}

it.runIf(isLong).each([
  { name: 'without faults', seconds: 30, hasFaults: false },
  { name: `under faults, seed ${SEED}`, seconds: SECONDS, hasFaults: true },
])(
  'the lock libraries of all protocols share a bridged lock $name',
  async ({ seconds, hasFaults }) => {
    const network = new PeerNetwork();
    const cluster = await Cluster.start(3, [], {
      peerProxy: async (_, port) => network.proxy(port, await freePort()),
    });
    const fleet = new Fleet(cluster, { leaseMs: LEASE_MS, holdMs: 100 });
    let end = Number.POSITIVE_INFINITY;
    const stopping = (): boolean => performance.now() > end;
    const ids = new Map(cluster.members.map((member, i) => [member, i + 1]));
    const disks = { smallDisks: undefined, slowDisks: undefined };
    const nemesis = new Nemesis({ cluster, network, ids, ...disks, stopping, log: () => {} });
    onTestFinished(async () => {
      end = 0;
      await fleet.stop();
      await cluster.stop();
      await network.close();
      const faults = [...nemesis.counts].map(([fault, count]) => `${fault} ${count}`);
      console.log(
        [...faults, `paused holders ${fleet.pauses.length}`, ...report(fleet)].join('\n'),
      );
    });

    await fleet.start(ALL_PROGRAMS);
    await fleet.everyClientWrites(1, START_WITHIN_MS);
    end = performance.now() + seconds * 1000;
    if (hasFaults) {
      const faults = nemesis.run(MEMBER_FAULTS, new Random(SEED, 'nemesis'));
      await Promise.all([faults, pauseHolders(fleet, stopping)]);
      await nemesis.heal();
    } else await pass(seconds * 1000);
    const { turns } = fleet.resource;
    const duringRun = [...turns];
    await fleet.everyClientWrites(1, TURN_WITHIN_MS);
    await fleet.stop();

    expect(violationsOf(fleet.resource, fleet.pauses)).toEqual([]);
    const turnsOf = (client: string) => duringRun.filter((turn) => turn.client === client).length;
    expect(fleet.clients.filter((client) => turnsOf(client) < seconds / 30)).toEqual([]);
    expect(turns.some((turn) => turn.isAccepted === false)).toBe(hasFaults);
    expect(cluster.members.map((member) => member.failures)).toEqual([0, 0, 0]);
    expect(new Set(await cluster.stateHashes()).size).toBe(1);
  },
  SECONDS * 1000 + 600_000,
);
