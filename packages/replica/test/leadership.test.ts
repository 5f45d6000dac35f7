import type { Raft } from '@lockstep/raft';
import type { StateMachine } from '@lockstep/state-machine';
import { describe, expect, it } from 'vitest';
import { tickDue } from '../src/leader/leadership.ts';

describe('an idle leader', () => {
  it('appends ticks while expiry or background work is left, and when a deadline passes', () => {
    const raft = { role: 'leader', lastIndex: 7 } as Raft;
    const idle = { appliedIndex: 7, expiryPending: false, backgroundPending: false };
    const due = (machine: object, clusterMs = 500) =>
      tickDue(raft, { nextDeadline: 0, ...idle, ...machine } as StateMachine, clusterMs);
    expect(due({})).toBe(false);
    expect(due({ expiryPending: true })).toBe(true);
    expect(due({ backgroundPending: true })).toBe(true);
    expect(due({ backgroundPending: true, appliedIndex: 6 })).toBe(false);
    expect(due({ nextDeadline: 501 })).toBe(false);
    expect(due({ nextDeadline: 500 })).toBe(true);
  });
});
