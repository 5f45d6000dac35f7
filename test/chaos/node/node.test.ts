// @module-tag search

import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import {
  checkHistory,
  holds,
  monotonicNs,
  type Operation,
  summarize,
  tell,
} from '../../../tools/checker/src/index.ts';
import { isLong } from '../../support/rounds.ts';
import { until } from '../../support/until.ts';
import { NodeProcesses } from './processes.ts';

/** Each round has every fault once. */
const ROUNDS = Number(process.env.NODE_CHAOS_ROUNDS ?? 3);
const CLIENTS = 8;
/** Clients move to new keys, so that few operations of unknown outcome meet on one. */
const OPERATIONS_PER_KEY = 150;
const FAULT_MS = 2500;

const pick = <T>(items: readonly T[]): T => items[Math.floor(Math.random() * items.length)]!;

it.runIf(isLong && process.platform === 'linux')(
  '@lockstep/node is linearizable through kills, pauses, partitions, new members, wiped directories and recoveries',
  async () => {
    const cluster = await NodeProcesses.plan(3 + 3 * ROUNDS);
    let isRunning = true;
    onTestFinished(() => {
      isRunning = false;
      return cluster.close();
    });
    let members = [1, 2, 3];
    let lastId = 3;
    await Promise.all(members.map((id) => cluster.start(id)));

    const history: Operation[] = [];
    let [written, acknowledged] = [0, 0];
    const perform = async (client: string, id: number, request: object) => {
      const call = monotonicNs();
      const reply = await cluster.call(id, request);
      const times = { call, return: monotonicNs() };
      history.push({ client, door: 'redis', ...request, ...times, ...reply } as Operation);
      if (reply.outcome === 'ok') acknowledged++;
      return reply.outcome === 'ok';
    };
    const clients = Array.from({ length: CLIENTS }, async (_, client) => {
      for (; isRunning; await sleep(10)) {
        const number = Math.floor(history.length / OPERATIONS_PER_KEY);
        const request = pick([
          { op: 'write', key: `register ${number}`, value: `${++written}` },
          { op: 'read', key: `register ${number}` },
          { op: 'add', key: `counter ${number}`, value: 1 },
          { op: 'read', key: `counter ${number}` },
        ]);
        await perform(`${client}`, pick(members), request);
      }
    });

    const eventually = (isDone: () => boolean | Promise<boolean>) =>
      until(isDone, 90_000, () => cluster.output);
    const manage = (op: string, ...args: unknown[]) =>
      eventually(async () => (await cluster.call(pick(members), { op, args })).outcome === 'ok');
    await manage('bootstrap');
    const kill = (...ids: number[]) => Promise.all(ids.map((id) => cluster.kill(id)));
    const add = async () => {
      const id = ++lastId;
      await cluster.start(id);
      await manage('addMember', id, cluster.address(id));
      members.push(id);
      return id;
    };
    const restart = async (...ids: number[]) => {
      await kill(...ids);
      await sleep(FAULT_MS / 2);
      await Promise.all(ids.map((id) => cluster.start(id)));
    };
    const partition = async (isCut: (from: number, to: number) => boolean) => {
      cluster.cut(isCut);
      await sleep(FAULT_MS);
      cluster.cut(() => false, pick([true, false]));
    };
    const faults: ((leader: number, follower: number, round: number) => Promise<unknown>)[] = [
      (leader) => restart(leader),
      (leader) => partition((from, to) => from === leader || to === leader),
      (_, follower) => partition((_from, to) => to === follower),
      (leader) => partition((_from, to) => to === leader),
      async (leader) => {
        cluster.signal(leader, 'SIGSTOP');
        await sleep(FAULT_MS);
        cluster.signal(leader, 'SIGCONT');
      },
      (_, follower) => manage('transferLeadership', follower),
      async (leader, follower, round) => {
        const [added, removed] = [await add(), round % 2 === 0 ? leader : follower];
        await Promise.all([manage('promoteMember', added), restart(leader)]);
        members = members.filter((id) => id !== removed);
        await manage('removeMember', removed);
      },
      () => restart(...members),
      // A majority returns without its directories, until the third member refuses it.
      async (_, follower, round) => {
        const wiped = members.filter((id) => id !== follower);
        await kill(...members);
        for (const id of wiped)
          await cluster.start(id, { directory: cluster.path(`${id}-${round}`) });
        await sleep(FAULT_MS);
        const from = cluster.output.length;
        await cluster.start(follower);
        await eventually(() => cluster.output.includes('has run with another directory', from));
        await kill(...wiped);
        // A member that has learned of the refusal has ended by itself.
        expect(wiped).toEqual(expect.arrayContaining(cluster.crashed.splice(0)));
        await Promise.all(wiped.map((id) => cluster.start(id)));
      },
      // A follower is recovered. The other two return, and run on as the old cluster.
      async (leader, survivor) => {
        const lost = members.filter((id) => id !== survivor);
        // Once it is part of every majority, the survivor has every acknowledged command.
        await kill(...lost.filter((id) => id !== leader));
        await eventually(() => perform('recovery', survivor, { op: 'add', key: 'last', value: 1 }));
        await kill(leader, survivor);
        members = [survivor];
        await Promise.all(lost.map((id) => cluster.start(id)));
        const recoverAt = cluster.address(survivor);
        cluster.formation = (await cluster.start(survivor, { recoverAt })) as object;
        for (const _ of lost) await manage('promoteMember', await add());
        await kill(...lost);
      },
    ];
    for (let round = 0; round < ROUNDS; round++) {
      for (const fault of faults) {
        const target = acknowledged + 100;
        let leader = 0;
        await eventually(async () => {
          leader = (await cluster.call(pick(members), { op: 'leader' })).result as number;
          return acknowledged >= target && members.includes(leader);
        });
        await fault(leader, pick(members.filter((id) => id !== leader)), round);
      }
    }
    isRunning = false;
    await Promise.all(clients);
    for (const key of new Set(history.map((operation) => operation.key))) {
      for (const id of members) await eventually(() => perform('last', id, { op: 'read', key }));
    }

    const verdicts = checkHistory(history);
    const snapshots = cluster.output.split('installed a snapshot').length - 1;
    console.log(`${summarize(history)}; ${snapshots} snapshots installed`);
    expect(holds(verdicts), verdicts.flatMap(tell).join('\n')).toBe(true);
    expect(snapshots).toBeGreaterThanOrEqual(ROUNDS);
    expect(cluster.crashed, cluster.output).toEqual([]);
  },
  ROUNDS * 300_000,
);
