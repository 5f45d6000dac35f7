import { utimesSync } from 'node:fs';
import { LockstepError } from '@lockstep/model';
import { expect, it, onTestFinished, vi } from 'vitest';
import { temporaryDirectory } from '../../../test/support/directories.ts';
import { BootstrapGate } from '../src/member/bootstrap-gate.ts';
import { nodeClock } from '../src/member/node-ports.ts';
import type { Settings } from '../src/settings/settings.ts';

it('a waiting member gives up ten minutes after its directory was last touched', () => {
  const path = temporaryDirectory(onTestFinished, 'lockstep-gate-');
  const clock = vi.spyOn(nodeClock, 'monotonicMs').mockReturnValue(0);
  onTestFinished(() => {
    clock.mockRestore();
  });
  const gate = new BootstrapGate({ name: 'n1', 'data-dir': path } as Settings, () => {});
  const atMinute = (minute: number) => (): void => {
    clock.mockReturnValue(minute * 60_000);
    gate.waitToJoin(new LockstepError('NO_PEER_ANSWERS', 'n2'));
  };
  expect(atMinute(0)).not.toThrow();
  utimesSync(path, 1, 1);
  expect(atMinute(9)).not.toThrow();
  expect(atMinute(18)).not.toThrow();
  expect(atMinute(20)).toThrow('n1 has no data');
});
