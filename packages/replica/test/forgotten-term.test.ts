import { encodeAddMember, encodeRemoveMember } from '@lockstep/state-machine';
import { describe, expect, it } from 'vitest';
import { type TestMember, World } from './test-world.ts';

const SEGMENT = 'wal/00000001.wal';
const COPIES = ['term-1', 'term-2'];

interface Scene {
  readonly world: World;
  /** It leads the earlier term, is paused, and knows nothing of the later one. */
  readonly deposed: TestMember;
  /** Both are down. The victim's log has lost every record of the later term. */
  readonly victim: TestMember;
  readonly witness: TestMember;
  readonly term: number;
}

function garble(member: TestMember, from: number, to: number): void {
  const inode = member.files.names.file(SEGMENT)!;
  inode.write(from, new Uint8Array(to - from).fill(0x55));
  inode.sync(inode.order);
}

function remove({ files: { names } }: TestMember, paths: readonly string[]): void {
  for (const path of paths) names.unlink(path);
  names.sync('', names.order);
}

/** Two members elect a leader and grant `lock` while the leader is paused. Both then lose power. */
function grantedInLaterTerm(hasCheckpoint = false): Scene {
  const tuning = { checkpointFlushMs: hasCheckpoint ? 20 : 1_000_000, checkpointSyncMs: 20 };
  const world = new World({ wal: true, tuning });
  const deposed = world.elect();
  world.time.advance(500);
  const ends = world.members.map(({ replica }) => replica.status().logBytes);
  deposed.stalledUntilMs = world.time.monotonicMs() + 10_000;
  world.isolate(deposed);
  world.time.until('another member leads', () => world.leader !== deposed);
  const witness = world.elect();
  const victim = world.followers().find((member) => member !== deposed)!;
  witness.write('lock');
  world.time.advance(500);
  expect(witness.outcome('lock')).toBe('new lock');
  const { term, logBytes } = victim.replica.status();
  world.powerLoss(witness);
  world.powerLoss(victim);
  garble(victim, ends[victim.id - 1]!, logBytes);
  world.time.advance(deposed.stalledUntilMs - world.time.monotonicMs() - 10);
  return { world, deposed, victim, witness, term };
}

function expectOneHistory({ world, witness }: Scene): void {
  world.start(witness);
  world.time.until('all members are healthy and have the lock', () =>
    world.members.every((member) => member.has('lock') && member.replica.status().health === 'ok'),
  );
  expect(world.members.map(({ fatal }) => fatal)).toEqual([undefined, undefined, undefined]);
}

describe.each([
  { copies: 'both copies', lost: [] },
  { copies: 'no copy', lost: COPIES },
])('a member whose log lost a term, with $copies of the term', ({ lost }) => {
  it('does not help a deposed leader to grant a lock again', () => {
    const scene = grantedInLaterTerm();
    const { world, deposed, victim } = scene;
    remove(victim, lost);
    world.start(victim);
    world.rejoin(deposed);
    deposed.write('lock');
    world.time.advance(3000);
    expect(deposed.outcome('lock')).not.toBe('new lock');
    expectOneHistory(scene);
  });

  it('confirms no stale read when its checkpoint has the later term', () => {
    const scene = grantedInLaterTerm(true);
    const { world, deposed, victim, term } = scene;
    remove(victim, lost);
    world.start(victim);
    expect(victim.has('lock')).toBe(true);
    world.rejoin(deposed);
    let read: string | undefined;
    deposed.replica.readIndex({
      reached() {
        read = deposed.has('lock') ? 'held' : 'free';
      },
      failed() {
        read = 'failed';
      },
    });
    for (let i = 0; i < 100_000 && read === undefined; i++) world.time.step();
    expect(read).toBe('failed');
    expect(victim.replica.status().term).toBe(term);
    expectOneHistory(scene);
  });
});

describe('a member with a damaged log and no copy of its term', () => {
  it('names the members that it waits for, also after another restart', () => {
    const { world, deposed, victim, witness } = grantedInLaterTerm(true);
    remove(victim, COPIES);
    world.rejoin(deposed);
    for (let start = 0; start < 2; start++) {
      world.start(victim);
      world.time.advance(2000);
      expect(victim.replica.status().health).toBe(
        `log is being repaired: the term is unknown, waiting for n${witness.id}`,
      );
      world.powerLoss(victim);
    }
  });

  it('gives no vote in the term that it learns', () => {
    const { world, deposed, victim, witness, term } = grantedInLaterTerm();
    remove(victim, COPIES);
    world.rejoin(deposed);
    world.start(witness);
    world.start(victim);
    world.time.until('it has a term', () => victim.replica.status().health === 'damaged log');
    expect(victim.replica.raft.status()).toMatchObject({ term, vote: victim.id });
  });

  it('is answered by another member in the same state', () => {
    const scene = grantedInLaterTerm(true);
    const { world, deposed, victim, witness } = scene;
    const { logBytes } = witness.replica.status();
    garble(witness, logBytes - 8, logBytes);
    for (const member of [victim, witness]) remove(member, COPIES);
    world.rejoin(deposed);
    world.start(victim);
    expectOneHistory(scene);
  });
});

describe('a member whose log lost the record that replaced its uncommitted entries', () => {
  it.each([{ lost: [] }, { lost: COPIES }])('never applies them, having lost $lost', ({ lost }) => {
    // The first checkpoint comes after the damage. The victim then gets it as a snapshot.
    const world = new World({ wal: true, tuning: { checkpointFlushMs: 5000 } });
    const victim = world.elect();
    world.time.advance(500);
    world.isolate(victim);
    victim.write('uncommitted');
    world.time.until('another member leads', () => world.leader !== victim);
    const from = victim.replica.status().logBytes;
    world.kill(victim);
    world.elect().write('lock');
    world.rejoin(victim);
    world.start(victim);
    world.time.advance(500);
    expect(victim.has('lock')).toBe(true);
    world.powerLoss(victim);
    garble(victim, from, victim.replica.status().logBytes);
    remove(victim, lost);
    world.start(victim);
    world.time.until('it has caught up', () => {
      expect(victim.has('uncommitted')).toBe(false);
      return victim.has('lock') && victim.replica.status().health === 'ok';
    });
  });

  // With 8 lost records, the salvage has no entry at the checkpoint's index.
  // With none, the log itself still has a replaced entry there.
  it.each([0, 1, 8])(
    'does not restore them after its checkpoint, past %i lost records',
    (count) => {
      const world = new World({
        wal: true,
        tuning: { checkpointFlushMs: 20, checkpointSyncMs: 20 },
      });
      const victim = world.elect();
      world.time.advance(500);
      world.isolate(victim);
      const ends = [victim.replica.status().logBytes];
      for (let i = 0; i < 20; i++) {
        victim.write(`uncommitted ${i}`);
        world.time.advance(10);
        ends.push(victim.replica.status().logBytes);
      }
      world.time.until('another member leads', () => world.leader !== victim);
      const from = victim.replica.status().logBytes;
      world.kill(victim);
      world.elect().write('lock');
      world.rejoin(victim);
      world.start(victim);
      world.time.advance(500);
      const { term, logBytes } = victim.replica.status();
      world.powerLoss(victim);
      garble(victim, ends[0]!, ends[count]!);
      garble(victim, from, logBytes);
      world.isolate(victim);
      world.start(victim);
      world.time.advance(500);
      expect(victim.has('lock')).toBe(true);
      expect(victim.replica.status().lastTerm).toBe(term);
      world.rejoin(victim);
      world.time.until('it has caught up', () => victim.replica.status().health === 'ok');
      expect(victim.has('uncommitted 19')).toBe(false);
    },
  );
});

describe('a sole voter whose last record is damaged', () => {
  function loseLastWrite(world: World, member: TestMember): void {
    const from = member.replica.status().logBytes;
    member.write('lock');
    world.time.until('it is granted', () => member.outcome('lock') === 'new lock');
    world.powerLoss(member);
    garble(member, from, member.replica.status().logBytes);
  }

  it.each([{ lost: [] }, { lost: COPIES }])('refuses to start, having lost $lost', ({ lost }) => {
    const world = new World({ wal: true, members: 1 });
    const only = world.elect();
    loseLastWrite(world, only);
    remove(only, lost);
    expect(() => world.start(only)).toThrow(/^the log is damaged/);
  });

  it('stops when its log shows that the other voter was removed', () => {
    const world = new World({ wal: true, members: 2, tuning: { checkpointFlushMs: 1_000_000 } });
    const only = world.elect();
    world.time.advance(1000);
    only.replica.submit(encodeRemoveMember(world.followers()[0]!.id));
    world.time.advance(3000);
    expect(only.replica.status().configuration.voters).toEqual([only.id]);
    loseLastWrite(world, only);
    world.start(only);
    only.write('lock');
    world.time.advance(5000);
    expect(only.answers.filter(({ outcome }) => outcome === 'new lock')).toHaveLength(1);
    expect(only.fatal?.message).toMatch(/^the log is damaged/);
  });

  it('catches up from a voter that was added later', () => {
    const world = new World({ wal: true, members: 1 });
    const first = world.elect();
    world.time.advance(1000);
    const added = { name: 'n2', etcdId: 2n, peerAddress: 'member-2', learner: false };
    first.replica.submit(encodeAddMember(added));
    world.time.advance(500);
    world.join(2);
    world.time.until('two vote', () => first.replica.status().configuration.voters.length === 2);
    world.time.advance(2000);
    loseLastWrite(world, first);
    world.start(first);
    world.time.until('it is healthy', () => first.replica.status().health === 'ok');
    expect(first.has('lock')).toBe(true);
  });
});
