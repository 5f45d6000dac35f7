import type { CheckpointDirectory, CheckpointStore, Clock } from '@lockstep/model';
import { createStateMachine, encodeAdvanceRevision } from '@lockstep/state-machine';
import type { OpenLog } from '@lockstep/storage';
import { expect, it } from 'vitest';
import { BootstrapCheckpoint, onlyVoters } from '../src/backup/bootstrap-checkpoint.ts';
import { beginLog } from '../src/log/opened-log.ts';

const BROKEN = { code: 'EIO', message: 'the disk is broken' };

it('a new checkpoint reports a write that failed in the background', async () => {
  let flush = (): void => {};
  const clock: Clock = {
    monotonicMs: () => 0,
    wallMs: () => 0,
    setTimer(_, run) {
      flush = run;
      return { cancel() {} };
    },
  };
  const store = { write: (_changes, _sync, done) => done(BROKEN) } as CheckpointStore;
  const bootstrap = { clusterId: 1n, members: [], options: {} };
  const checkpoint = await BootstrapCheckpoint.begin({
    checkpoints: {
      remove: (_, done) => done(undefined),
      open: (_name, _create, done) => done(undefined, store),
    } as CheckpointDirectory,
    checkpoint: 'a',
    clock,
    createStateMachine: (checkpoint) =>
      createStateMachine({ extensions: [], image: checkpoint, bootstrap }),
  });
  checkpoint.command(encodeAdvanceRevision(5));
  flush();
  await expect(checkpoint.room()).rejects.toThrow(BROKEN.message);
  await expect(checkpoint.end()).rejects.toThrow(BROKEN.message);
});

it.each(['EIO', 'ENOSPC'])('a new log reports %s in its first write', async (code) => {
  const openLog: OpenLog = (_identity, _bootstrap, handlers, done) => {
    const append = () => (code === 'EIO' ? handlers.failed(BROKEN) : handlers.space(true));
    done(undefined, { append } as never, undefined as never);
  };
  const identity = { cluster: '0', member: 1 };
  const begun = beginLog(openLog, identity, onlyVoters([1]), { index: 1, term: 1 });
  await expect(begun).rejects.toThrow(code);
});
