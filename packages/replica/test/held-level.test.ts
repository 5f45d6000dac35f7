import {
  encodeInitialFeatureLevel,
  FEATURE_LEVEL,
  levelError,
  levelHold,
} from '@lockstep/state-machine';
import { describe, expect, it } from 'vitest';
import type { FinalizeResult } from '../src/index.ts';
import { dueFeatureLevel, initialLevelCommand } from '../src/leader/feature-level.ts';
import { type TestMember, World } from './test-world.ts';

const OLD = FEATURE_LEVEL - 1;
const HELD = { heldLevel: OLD };

const levelsOf = (world: World): number[] =>
  world.members.map(({ replica }) => replica.state.featureLevel);

function heldWorld(levels: (id: number) => TestMember['levels'] = () => HELD): World {
  const world = new World({ levels });
  world.time.until('the held level is reached', () => levelsOf(world).every((one) => one >= OLD));
  return world;
}

function beginFinalize({ replica }: TestMember): FinalizeResult[] {
  const results: FinalizeResult[] = [];
  replica.finalizeLevel!((result) => results.push(result));
  return results;
}

function finalize(world: World, member: TestMember): FinalizeResult {
  const results = beginFinalize(member);
  world.time.until('finalize ends', () => results.length > 0);
  return results[0]!;
}

function restart(world: World, member: TestMember, levels: TestMember['levels']): void {
  world.kill(member);
  member.levels = levels;
  world.start(member);
  world.time.advance(5000);
}

const refusal = (member: TestMember, reason: string): object => ({
  kind: 'refused',
  level: FEATURE_LEVEL,
  obstacles: [{ member: `n${member.id}`, reason }],
});

describe('a held feature level', () => {
  it('stays while one member holds it, also while that member is down', () => {
    const world = heldWorld((id) => (id === 2 ? HELD : {}));
    const { state } = world.member(1).replica;
    expect(levelHold(state)).toEqual({ level: OLD, members: ['n2'] });
    expect(state.members()[1]!.addresses).toEqual({});
    expect(levelError(state, FEATURE_LEVEL).code).toBe('FEATURE_LEVEL_HELD');
    world.kill(world.member(2));
    world.time.advance(10_000);
    expect(levelsOf(world)).toEqual([OLD, OLD, OLD]);
    restart(world, world.member(2), {});
    expect(levelsOf(world)).toEqual([FEATURE_LEVEL, FEATURE_LEVEL, FEATURE_LEVEL]);
  });

  it('is finalized at any member, and a member that keeps its flag restarts', () => {
    const world = heldWorld();
    const follower = world.followers()[0]!;
    expect(finalize(world, follower)).toEqual({ kind: 'raised', level: FEATURE_LEVEL });
    restart(world, follower, HELD);
    follower.write('after');
    world.time.until('it writes', () => follower.outcome('after') !== undefined);
    expect([follower.fatal, follower.has('after')]).toEqual([undefined, true]);
    expect(levelHold(follower.replica.state)).toBe(undefined);
    expect(finalize(world, follower)).toEqual({ kind: 'unchanged', level: FEATURE_LEVEL });
  });

  it('is not finalized while a member is older, down or silent', () => {
    const world = heldWorld();
    const [asked, other] = world.followers() as [TestMember, TestMember];
    other.stalledUntilMs = world.time.monotonicMs() + 20_000;
    expect(finalize(world, asked)).toEqual(refusal(other, 'no-answer'));
    other.stalledUntilMs = 0;
    world.kill(other);
    world.time.advance(100);
    expect(finalize(world, asked)).toEqual(refusal(other, 'not-connected'));
    restart(world, other, { featureLevel: OLD });
    expect(finalize(world, asked)).toEqual(refusal(other, 'older'));
    expect(levelsOf(world)).toEqual([OLD, OLD, OLD]);
  });

  it('does not count an answer to an earlier finalize', () => {
    const world = heldWorld();
    const [first, second] = world.followers() as [TestMember, TestMember];
    const leader = world.leader!;
    first.stalledUntilMs = world.time.monotonicMs() + 10_000;
    expect(finalize(world, leader)).toEqual(refusal(first, 'no-answer'));
    world.time.advance(10_000);
    second.stalledUntilMs = world.time.monotonicMs() + 10_000;
    expect(finalize(world, leader)).toEqual(refusal(second, 'no-answer'));
  });

  it('follows the running processes where their records say more', () => {
    const newest = { featureLevel: FEATURE_LEVEL };
    const machine = { featureLevel: OLD, members: () => [newest, newest] as never };
    expect(dueFeatureLevel(machine, [newest, {}])).toBe(FEATURE_LEVEL);
    expect(dueFeatureLevel(machine, [newest, { featureLevel: OLD }])).toBe(undefined);
    expect(dueFeatureLevel(machine, [newest, { ...newest, ...HELD }])).toBe(undefined);
    expect(initialLevelCommand([newest, newest])).toEqual(encodeInitialFeatureLevel(FEATURE_LEVEL));
    expect(initialLevelCommand([newest, { ...newest, ...HELD }])).toEqual(
      encodeInitialFeatureLevel(OLD),
    );
  });
});
