// Raises a held feature level. It uses the command with which a leader raises the level. Every
// release knows that command and refuses it in the same cases, so a refusal leaves nothing in the
// log that prevents a rollback.
import { LockstepError, type MemberId, probe } from '@lockstep/model';
import { encodeRaiseFeatureLevel, hasStarted } from '@lockstep/state-machine';
import type { FinalizeResult, LevelObstacle, Replica } from '../contract.ts';
import { memberName } from '../membership/member-names.ts';
import type { Absence } from './roll-call.ts';

export interface FinalizeOptions {
  readonly replica: Replica;
  /** The highest level that this process supports. */
  readonly ownLevel: number;
  callRoll(
    members: readonly MemberId[],
    level: number,
    done: (absent: ReadonlyMap<MemberId, Absence>) => void,
  ): void;
}

export function finalizeLevel(
  { replica, ownLevel, callRoll }: FinalizeOptions,
  done: (result: FinalizeResult) => void,
): void {
  const failed = (error: LockstepError): void => done({ kind: 'failed', error });
  const refuse = (level: number, reasons: ReadonlyMap<MemberId, LevelObstacle['reason']>): void => {
    probe('finalize refused');
    const obstacles = [...reasons].map(([id, reason]) => ({
      member: memberName(replica.state, id),
      reason,
    }));
    done({ kind: 'refused', level, obstacles });
  };

  /** Calls `next` unless the replicated state already decides the result. */
  function review(level: number, next: () => void): void {
    const { state } = replica;
    const older = state.members().filter(({ featureLevel }) => featureLevel < level);
    if (level <= state.featureLevel) done({ kind: 'unchanged', level: state.featureLevel });
    else if (older.length === 0) next();
    else
      refuse(
        level,
        new Map(older.map((one) => [one.id, hasStarted(one) ? 'older' : 'not-started'])),
      );
  }

  function raise(level: number): void {
    replica.submit(encodeRaiseFeatureLevel(level), {
      applied(outcome) {
        if (outcome.kind === 'done' && outcome.result === true) {
          probe('upgrade finalized');
          done({ kind: 'raised', level });
        } else review(level, () => failed(new LockstepError('NOT_READY')));
      },
      failed,
    });
  }

  function begin(): void {
    const records = replica.state.members();
    const level = Math.max(ownLevel, ...records.map(({ featureLevel }) => featureLevel));
    const others = records.map(({ id }) => id).filter((id) => id !== replica.member);
    review(level, () =>
      callRoll(others, level, (absent) => (absent.size > 0 ? refuse(level, absent) : raise(level))),
    );
  }

  replica.readIndex({ reached: begin, failed });
}
