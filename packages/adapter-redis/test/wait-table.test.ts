import type { Replica } from '@lockstep/replica';
import type { Waiter } from '@lockstep/state-machine';
import { describe, expect, it } from 'vitest';
import { commandTable } from '../src/commands/command-table.ts';
import type { ClientSession } from '../src/local/client-session.ts';
import { Wait, type WaitOwner } from '../src/session/wait.ts';
import { WaitTable } from '../src/session/wait-table.ts';

describe('the table of waiting commands', () => {
  it('forgets after a snapshot install who is in no queue any more, and nobody else', () => {
    const queued = [{ origin: 1, incarnation: 3, request: 8 }] as unknown as Waiter[];
    const replica = {
      member: 1,
      incarnation: 3,
      state: { waiters: (_: unknown, key: string) => (key === 'kept' ? queued : []) },
    } as unknown as Replica;
    const waits = new WaitTable(replica);
    const session = { server: { clock: { monotonicMs: () => 0 } } } as ClientSession;
    const spec = commandTable.get('lock')!.subcommands!.get('acquire')!;
    const waitOf = (sequence: number, key: string): Wait =>
      Object.assign(new Wait(session, {} as WaitOwner, spec, ['LOCK', 'ACQUIRE', key, 'me']), {
        call: { sequence, db: 0, isGone: false },
      });
    waits.add(waitOf(7, 'gone'));
    waits.add(waitOf(8, 'kept'));
    waits.skipped();
    expect(waits.size).toBe(1);
    waits.add(waitOf(9, 'kept'));
    waits.skipped();
    expect(waits.size).toBe(1);
  });
});
