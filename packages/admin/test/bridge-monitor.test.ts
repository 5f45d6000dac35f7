import { describe, expect, it } from 'vitest';
import { type TestMember, World } from '../../replica/test/test-world.ts';
import { ClusterMonitor, type MemberAccess } from '../src/index.ts';

const accessOf = (member: TestMember): MemberAccess => ({
  redis: { certificate: false, login: member.id === 3 },
});

function watched() {
  const world = new World({ wal: true });
  const watch = (member: TestMember) => {
    const bridges = { extensions: [], access: () => accessOf(member) };
    return new ClusterMonitor({ replica: member.replica, clock: world.time, bridges });
  };
  const monitors = world.members.map(watch);
  world.elect();
  world.time.advance(5000);
  const third = world.member(3);
  world.kill(third);
  monitors[2]!.close();
  world.time.advance(8000);
  return { world, watch, third, first: monitors[0]!.bridges! };
}

describe('what a member knows of the ports of a member that is down', () => {
  it('is its last report, which counts for a new bridge but not for the alarm', async () => {
    const { first, third } = watched();
    const { known, unheard } = await first.survey();
    expect([known.get('n3'), unheard]).toEqual([accessOf(third), []]);
    expect([...first.serving().keys()]).toEqual(['n1', 'n2']);
  });

  it('is nothing after a restart, and it says so', async () => {
    const { world, watch } = watched();
    const restarted = watch(world.member(1)).bridges!;
    world.time.advance(2000);
    const { known, unheard } = await restarted.survey();
    expect([[...known.keys()], unheard]).toEqual([['n1', 'n2'], ['n3']]);
  });
});
