import { BinaryWriter, countWork, ProcedureFamily, WORK, writeCommandHead } from '@lockstep/model';
import { expect, it } from 'vitest';
import { World } from './test-world.ts';

const ID = ProcedureFamily.Redis + 201;

it.each(['leader', 'follower'])('transactions of 3 s at the %s cause no election', (role) => {
  /** Only the member whose client waits is slow. The other one runs on meanwhile. */
  function run({ wanted }: { wanted: boolean }): void {
    if (!wanted) return;
    slow.stalledUntilMs = world.time.monotonicMs() + 3001;
    for (let ms = 0; ms < 3000; ms += 50) {
      world.time.advance(50);
      countWork(50 * WORK.ms);
    }
  }
  const procedure = { id: ID, version: 1, name: 'long', readOnly: false, decode: () => 0, run };
  const extensions = [{ name: 'long', keyspaces: [], procedures: [procedure] }];
  const world = new World({ members: 2, extensions });
  const leader = world.elect();
  world.time.advance(1000);
  const slow = role === 'leader' ? leader : world.followers()[0]!;
  const { term } = leader.replica.status();
  const outcomes: string[] = [];
  for (let i = 0; i < 3; i++) {
    slow.replica.submit(writeCommandHead(new BinaryWriter(16), ID, 1).take(), {
      applied: ({ kind }) => outcomes.push(kind),
      failed: ({ code }) => outcomes.push(code),
    });
    world.time.advance(5000);
  }
  expect(outcomes).toEqual(['done', 'done', 'done']);
  expect(leader.replica.status()).toMatchObject({ role: 'leader', term });
});

it.each([
  ['keep it in office', 50, true],
  ['do not excuse its stalls', 750, false],
])("a leader's heartbeats from inside long reads %s", (_, silenceMs, stays) => {
  const world = new World({ members: 3 });
  const leader = world.elect();
  world.time.advance(1000);
  const { term } = leader.replica.status();
  for (let read = 0; read < 3; read++) {
    leader.stalledUntilMs = world.time.monotonicMs() + 3001;
    for (let ms = 0; ms < 3000; ms += silenceMs) {
      world.time.advance(silenceMs);
      leader.whileBusy!();
    }
    world.time.advance(2000);
  }
  expect(leader.replica.status().term === term).toBe(stays);
});

it('sends a reply before it applies a long command that follows in the same entry', () => {
  const order: string[] = [];
  function run(_: unknown, ms: number): void {
    countWork(ms * WORK.ms);
    order.push(`apply ${ms}`);
  }
  const decode = (reader: { varint(): number }): number => reader.varint();
  const procedure = { id: ID, version: 1, name: 'work', readOnly: false, decode, run };
  const extensions = [{ name: 'work', keyspaces: [], procedures: [procedure] }];
  const world = new World({ members: 1, extensions });
  const { clients } = world.elect().replica;
  const connection = { protocol: 'x', host: '10.0.0.1', describe: () => ({}), close() {} };
  // The first round measures both kinds.
  for (let round = 0; round < 2; round++) {
    order.length = 0;
    for (const ms of [0, 20]) {
      const flow = clients!.connect(connection).newFlow();
      const command = writeCommandHead(new BinaryWriter(16), ID, 1).varint(ms).take();
      const applied = (): void => world.time.post(() => order.push(`reply ${ms}`));
      flow.write(`work ${ms}`, 0, () => flow.submit(command, { applied, failed() {} }));
    }
    world.time.advance(1000);
  }
  expect(order).toEqual(['apply 0', 'reply 0', 'apply 20', 'reply 20']);
});
