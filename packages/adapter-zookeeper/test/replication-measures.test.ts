import { changeMembership } from '@lockstep/replica';
import { beforeEach, expect, test } from 'vitest';
import { seededRandom, type TestMember, World } from '../../replica/test/test-world.ts';
import { answerCommand } from '../src/admin/admin-commands.ts';
import { flatMeasures } from '../src/admin/measures.ts';
import { ZookeeperServer } from '../src/core.ts';
import { ReplicationMeasures } from '../src/local/replication-measures.ts';
import { resolveSettings } from '../src/local/settings.ts';
import { zookeeperExtension } from '../src/procedures/extension.ts';
import type { Server } from '../src/session/server.ts';
import { OpCode } from '../src/wire/opcodes.ts';
import { body } from './frames.ts';
import { Client } from './server-world.ts';

let world: World;
let leader: TestMember;
let follower: TestMember;
let client: Client;
let frames = { sent: 0, received: 0 };
const observers = new Map<number, ReplicationMeasures>();
const servers = new Map<TestMember, Server>();

function serverOf(member: TestMember): Server {
  if (servers.has(member)) return servers.get(member)!;
  const { replica, id } = member;
  const given = { replica, clock: world.time, random: seededRandom(id), address: '127.0.0.1:0' };
  const measures = { replication: observers.get(id)!, framesOf: () => frames };
  servers.set(
    member,
    new ZookeeperServer(resolveSettings({ ...given, ...measures }, world.time, 2181)),
  );
  return serverOf(member);
}
const dial = (member: TestMember) =>
  new Client({ server: serverOf(member), settle: () => world.time.advance(30) });
const measured = (member: TestMember) => Object.fromEntries(flatMeasures(serverOf(member)));
const command = (name: string) =>
  JSON.parse(answerCommand(name, serverOf(leader), new URLSearchParams()));
const write = () => client.ask(OpCode.SetData, body.setData('/', 'x'));

beforeEach(() => {
  world = new World({
    extensions: [zookeeperExtension],
    tuning: { logEntriesMax: 100, logEntriesTrailing: 10 },
    observer: (id) => observers.set(id, new ReplicationMeasures()).get(id)!,
  });
  leader = world.elect();
  follower = world.followers()[0]!;
  world.time.advance(500);
  client = dial(leader);
  client.handshake({ timeoutMs: 40_000 });
});

test('each entry is counted at each step of its way', () => {
  write();
  const entries = leader.replica.status().lastIndex;
  const everywhere = {
    sync_processor_request_queued: entries,
    sum_sync_processor_batch_size: entries,
    request_commit_queued: entries,
  };
  expect(measured(leader)).toMatchObject({
    ...everywhere,
    outstanding_changes_queued: entries,
    outstanding_changes_removed: entries,
    learner_commit_received_count: 0,
  });
  expect(measured(follower)).toMatchObject({
    ...everywhere,
    outstanding_changes_queued: 0,
    learner_proposal_received_count: entries,
    learner_commit_received_count: entries,
  });
});

test('followers that stand still show in the latencies', () => {
  const latencies = () => [
    measured(leader).max_quorum_ack_latency,
    measured(leader).max_propagation_latency,
    measured(follower).max_proposal_latency,
    measured(follower).max_jvm_pause_time_ms,
  ];
  for (const ms of latencies()) expect(ms).toBeLessThan(100);
  for (const one of world.followers()) one.stalledUntilMs = world.time.monotonicMs() + 400;
  client.send(OpCode.SetData, body.setData('/', 'x'));
  world.time.advance(600);
  for (const ms of latencies()) expect(ms).toBeCloseTo(400, -2.3);
});

test('who comes back is fed from the log, or the state when that is too short', () => {
  const away = (writes: number) => {
    world.isolate(follower);
    for (let i = 0; i < writes; i++) write();
    world.rejoin(follower);
    world.time.advance(3000);
    const { diff_count: diffs, snap_count: snaps } = measured(leader);
    return { diffs, snaps, syncs: measured(follower).cnt_follower_sync_time };
  };
  expect(away(3)).toEqual({ diffs: 3, snaps: 0, syncs: 2 });
  expect(away(400)).toEqual({ diffs: 3, snaps: 1, syncs: 3 });
});

test('the leader counts sessions that move', () => {
  dial(follower).handshake(client.answer!);
  expect([leader, follower].map((one) => measured(one).revalidate_count)).toEqual([1, 0]);
});

test('last_snapshot tells what the checkpoint holds durably', () => {
  const { zxid } = write();
  // The rise to the cluster's feature level has forced a checkpoint.
  expect(command('lsnp')).toMatchObject({ zxid: '0' });
  world.time.until('the checkpoint is synced', () => command('lsnp').zxid !== '0');
  const timestamp = Math.floor(world.time.wallMs() / 1000);
  write();
  expect(command('last_snapshot')).toMatchObject({ zxid: zxid.toString(16), timestamp });
});

test('an observer tells how long it took to catch up, and its packets can be reset', () => {
  const adding = { kind: 'add', etcdId: 4n, peerAddress: 'member-4', learner: true } as const;
  changeMembership(leader.replica, world.time, adding, () => {});
  world.time.advance(500);
  const observer = world.join(4);
  world.time.advance(5000);
  expect(measured(observer)).toMatchObject({
    cnt_observer_sync_time: 1,
    cnt_follower_sync_time: 0,
  });
  frames = { sent: 7, received: 5 };
  command('orst');
  frames = { sent: 9, received: 6 };
  expect(command('obsr').observers).toMatchObject([
    { sid: 4, packets_sent: 2, packets_received: 1 },
  ]);
});
