import type { Transaction } from '@lockstep/state-machine';
import { expect, it } from 'vitest';
import { MEMBER } from '../src/acl/user-table.ts';
import { resolveCommand } from '../src/commands/command-table.ts';
import { CommandExecution } from '../src/procedures/execution.ts';
import type { CommandSpec, Execution } from '../src/state/command.ts';
import { stringValue } from '../src/state/value.ts';
import { OVER_BUDGET } from '../src/wire/errors.ts';
import { OK } from '../src/wire/reply.ts';
import { connected } from './connected.ts';

const TEXT = 'x'.repeat(60);

/** Bytes that the command itself pays for at a key that holds a text. */
function spentBy(...argv: string[]): number {
  let bytes = 0;
  const record = { value: stringValue(TEXT), deadline: 0, lease: 0, token: 1 };
  const get = (key: string) => (key === 'k' ? record : undefined);
  const tx = { get: () => undefined, put: () => record, delete: () => record, option: () => '' };
  const execution = {
    ...{ db: 0, time: 0, wall: 0, tx, get, notify: () => {}, spend: () => {} },
    reader: { get: () => undefined, option: () => '' },
    spendBytes: (count: number) => {
      bytes += count;
    },
  };
  const spec = resolveCommand(argv, 1);
  if (!('run' in spec)) throw new Error(`${argv[0]} is unknown`);
  spec.run?.(execution as unknown as Execution, argv);
  return bytes;
}

// Members of the first release count so: one that counts otherwise undoes other transactions than
// they, and is another machine.
it.each([
  ['PEXPIRE', 'k', '1000'],
  ['RENAME', 'k', 'other'],
  ['COPY', 'k', 'other'],
  ['MOVE', 'k', '1'],
])('%s pays for the bytes of the text, as in the first release', (...argv) => {
  expect(spentBy(...argv)).toBe(TEXT.length);
});

it.each(['slowlog-max-len', 'list-compress-depth'])(
  'CONFIG SET refuses %s, which the first release does not know, and all beside it',
  (name) => {
    const argv = ['CONFIG', 'SET', 'notify-keyspace-events', 'KEA', name, '5'];
    const set: string[] = [];
    const tx = { setOption: (_: unknown, value: string) => set.push(value), emit: () => {} };
    const run = (featureLevel: number) => {
      const execution = { reader: { featureLevel }, tx } as unknown as Execution;
      return (resolveCommand(argv, featureLevel) as CommandSpec).run?.(execution, argv);
    };
    expect(run(1)).toMatchObject({ kind: 'error' });
    expect(set).toEqual([]);
    expect(run(2)).toEqual(OK);
    expect(set).toEqual(['AKE']);
  },
);

const many = (...item: string[]) => Array<string[]>(15_000).fill(item).flat();

it.each([
  ['RPUSH', 'k', ...many('x')],
  ['SADD', 'k', ...Array.from({ length: 15_000 }, (_, i) => `${i}`)],
  ['MSET', ...many('k', 'v')],
  ['MSETEX', '15000', ...many('k', 'v')],
  ['DEL', ...many('k')],
])('%s refuses what is too much before it writes any of it', (...argv) => {
  let left = 1_000_000;
  let written = 0;
  const write = () => {
    written++;
    return { value: stringValue('') };
  };
  const tx = {
    ...{ featureLevel: 2, get: () => undefined, option: () => '', put: write, delete: write },
    bridge: { isActive: false, isStrict: false },
    extendBudget() {},
    spend(steps: number) {
      left -= steps;
      if (left < 0) throw new Error('too much');
    },
  } as unknown as Transaction;
  const place = { time: 0, wall: 0, db: 0, principal: MEMBER };
  const execution = new CommandExecution({ reader: tx, tx, ...place });
  const spec = execution.resolve(argv) as CommandSpec;
  expect(() => execution.perform(spec, argv)).toThrow('too much');
  expect(written).toBe(0);
});

it('refuses LCS of long strings before it makes their table', async () => {
  const { client } = await connected();
  await client.call('SETRANGE', 'k', '1000000', 'x');
  expect(await client.call('LCS', 'k', 'k')).toBe(`-${OVER_BUDGET}\r\n`);
});
