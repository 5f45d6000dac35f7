import {
  BinaryWriter,
  FEATURE_LEVEL_FLOOR as FLOOR,
  ProcedureFamily,
  writeCommandHead,
} from '@lockstep/model';
import {
  encodeForcedFeatureLevel,
  encodeRaiseFeatureLevel,
  FEATURE_LEVEL,
  type Procedure,
} from '@lockstep/state-machine';
import { describe, expect, it } from 'vitest';
import { levelRefusal } from '../src/index.ts';
import { dueFeatureLevel, dueLevelCommand } from '../src/leader/feature-level.ts';
import { World } from './test-world.ts';

describe('the feature level', () => {
  it('is raised by the leader once every member has said hello, and by nobody before', () => {
    const world = new World();
    world.time.until('all are there', () =>
      world.members.every(({ replica }) => replica.state.featureLevel === FEATURE_LEVEL),
    );
    expect(world.leader!.probes.filter((mark) => mark === 'feature level raised').length).toBe(1);
  });

  it('waits for a member that is older, also for one that has never said hello', () => {
    const due = (...levels: number[]) =>
      dueFeatureLevel({
        featureLevel: 1,
        members: () => levels.map((featureLevel) => ({ featureLevel })) as never,
      });
    expect(due(2, 1, 2)).toBe(undefined);
    expect(due(2, 0, 2)).toBe(undefined);
    expect(due()).toBe(undefined);
    expect(due(2, 2, 2)).toBe(2);
    expect(due(99, 99)).toBe(FEATURE_LEVEL);
  });

  it('decides who is refused at the handshake, in words that say what to do', () => {
    const refusal = (cluster: number, newest: number, more = {}) =>
      levelRefusal(cluster, { member: 3, levels: { oldest: 1, newest, ...more } });
    for (const cluster of [1, FLOOR]) expect(refusal(cluster, FLOOR)).toBe(undefined);
    expect(refusal(FLOOR + 1, FLOOR)).toBe(
      `member 3 supports feature level ${FLOOR}, the cluster is at ${FLOOR + 1}: upgrade it`,
    );
    expect(refusal(4, 4)).toMatch(/supports feature level 4.*one release at a time, or stop all/);
    expect(refusal(4, FLOOR, { held: 4 })).toMatch(/holds feature level 4.*finalize.*or stop all/);
    expect(refusal(FLOOR, FLOOR, { held: 4 })).toBe(undefined);
    expect(refusal(1, FLOOR, { held: 4 })).toMatch(/restart member 3 without --max-feature-level/);
    expect(refusal(FLOOR, 99, { oldest: 98 })).toBe(
      `member 3 needs feature level 98, the cluster is at ${FLOOR}: upgrade the others first`,
    );
  });

  it('rises to the floor without absent members, once no earlier term can raise it', () => {
    const due = (appliedTerm: number, ...records: object[]) =>
      dueLevelCommand(
        { featureLevel: 4, appliedIndex: 9, appliedTerm, members: () => records as never },
        2,
        [],
      );
    const [old, current] = [{ featureLevel: 7 }, { featureLevel: FEATURE_LEVEL }];
    expect(due(1, current, old)).toBe(undefined);
    expect(due(2, current, old)).toEqual(encodeForcedFeatureLevel(FLOOR));
    expect(due(2, current, { ...current, heldLevel: 4 })).toEqual(encodeRaiseFeatureLevel(FLOOR));
    expect(due(2, current, current)).toEqual(encodeRaiseFeatureLevel(FEATURE_LEVEL));
  });

  it('keeps what is newer out of the log, with an error that names both levels', () => {
    const newer: Procedure<undefined, string> = {
      id: ProcedureFamily.Redis + 202,
      version: 1,
      name: 'test.newer',
      readOnly: false,
      since: FEATURE_LEVEL + 1,
      decode: () => undefined,
      run: () => 'ran',
    };
    const extensions = [{ name: 'newer', keyspaces: [], procedures: [newer] }];
    const world = new World({ extensions });
    const leader = world.elect();
    const refused: string[] = [];
    const command = writeCommandHead(new BinaryWriter(16), newer.id, newer.version).take();
    leader.replica.submit(command, {
      applied: () => refused.push('applied'),
      failed: (error) => refused.push(error.message),
    });
    world.time.advance(10);
    expect(refused).toEqual([
      expect.stringMatching(`this needs feature level ${FEATURE_LEVEL + 1}, the cluster is at`),
    ]);
  });
});
