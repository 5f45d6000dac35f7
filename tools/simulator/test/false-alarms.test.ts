// The simulator must not blame a correct cluster.
import { expect, it } from 'vitest';
import { MemoryInode } from '../../../packages/storage/src/testing/memory-inode.ts';
import { SimSocket } from '../src/adapters/socket.ts';
import { SimDisk } from '../src/disk.ts';
import { Upgrade } from '../src/faults/upgrade.ts';
import { Commands } from '../src/invariants/commands.ts';
import { Cores } from '../src/invariants/cores.ts';
import { isOlder } from '../src/software.ts';
import { beginLife, World } from '../src/world.ts';

it.each([
  ['too-old', undefined],
  ['accepted', 'OnceAndInOrder'],
])('a hello that is answered twice with %s breaks %s', (result, invariant) => {
  const [world, history] = [new World(1), { listeners: [] }];
  new Commands(world, history);
  for (const _ of [1, 2]) history.listeners[0].result('6/3/1', { kind: 'done', result });
  expect(world.violation?.invariant).toBe(invariant);
});

it.each([
  ['log is being repaired: entries 6 to 12 are missing', undefined],
  ['stopped', undefined],
  ['ok', 'AppliedOrder'],
])(
  'a checkpoint ahead of the commit index, with the health "%s", breaks %s',
  (health, invariant) => {
    const world = new World(1);
    const cores = new Cores(world, {}, { at: () => ({ index: -1 }) }, { touched() {} });
    const raft = { role: 'follower', term: 1, commit: 5, lastIndex: 5 };
    const replica = { raft, state: { appliedIndex: 9 }, status: () => ({ health, peers: [] }) };
    cores.touched({ id: 1, replica });
    expect(world.violation?.invariant).toBe(invariant);
  },
);

it.each([
  [true, [9]],
  [false, [7, 9]],
])('a leader that installs a snapshot (%s) has counted replicas for %j', (installs, expected) => {
  const counted = [];
  const logs = { leads() {}, commits: (_, index) => counted.push(index) };
  const cores = new Cores(new World(1), logs, { at: () => ({ index: -1 }) }, { touched() {} });
  const raft = { role: 'leader', term: 2, commit: 5, lastIndex: 9 };
  const state = { appliedIndex: 5 };
  const node = { id: 1, replica: { raft, state, status: () => ({ health: 'ok', peers: [] }) } };
  cores.touched(node);
  if (installs) cores.leaderInstalls(node);
  for (const index of [7, 9]) {
    raft.commit = index;
    state.appliedIndex = index;
    cores.touched(node);
  }
  expect(counted).toEqual(expected);
});

it('a rotten bit that is drawn again stays rotten', () => {
  const world = new World(1);
  world.stream = () => ({ below: () => 0 });
  const disk = new SimDisk(world, 1, {}, {});
  const segment = new MemoryInode();
  segment.write(0, Uint8Array.of(6));
  disk.files.names.create('wal/1.wal', segment);
  const afterRot = () => disk.rotEnd(() => true) && segment.read(0, 1)[0];
  expect([afterRot(), afterRot()]).toEqual([7, 7]);
});

it('the operator adds no older member once the last finalize is due', () => {
  const joined = Array.from({ length: 50 }, (_, seed) => {
    const [node, counted] = [{ id: 4 }, []];
    const oracle = { count: (what) => counted.push(what) };
    const field = { world: new World(seed), nodes: [] };
    const upgrade = new Upgrade(field, oracle, { held: 5 }, { faultsMs: 1000 });
    upgrade.settle();
    upgrade.join(node);
    return { finalizes: counted.includes('upgrade ends: finalize'), isOld: isOlder(node.software) };
  });
  const hasOlder = (expected: boolean) =>
    joined.some(({ finalizes, isOld }) => finalizes === expected && isOld);
  expect([hasOlder(false), hasOlder(true)]).toEqual([true, false]);
});

it.each([
  [4, ':7\r\n'],
  [0, undefined],
])('with %i bytes of replies buffered at a FIN, the answer before it is %j', (obl, answer) => {
  const world = new World(1);
  const client = { bytes() {}, closed() {} };
  const socket = new SimSocket(world, world.stream('socket'), beginLife(1), 100, client);
  socket.server = { buffers: { obl }, close() {}, drained() {} };
  socket.finish();
  world.run(1_000_000);
  socket.write(Buffer.from(':7\r\n:8\r\n'));
  socket.write(Buffer.from(':9\r\n'));
  expect(socket.lastWritten?.toString()).toBe(answer);
});
