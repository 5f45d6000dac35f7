import { compile, type Meter } from '@lockstep/lua';
import { BudgetExceeded } from '@lockstep/state-machine';
import { describe, expect, it } from 'vitest';
import { Sources } from '../src/scripting/script-sources.ts';
import type { Execution } from '../src/state/command.ts';
import { OVER_BUDGET } from '../src/wire/errors.ts';
import { connected } from './connected.ts';
import type { RawClient } from './raw-client.ts';

const TOO_LARGE = /too large to be compiled.*split it.*transaction-steps/;
const dense = (statements: number) => `local a ${'a=1 '.repeat(statements)}`;

describe('what is kept compiled', () => {
  const newSources = () => new Sources((text: string, meter: Meter) => compile(text, '=s', meter));

  function transaction(stepsLeft: number, steps = 100_000) {
    const execution = {
      ...{ stepsLeft, reader: { featureLevel: 2, option: () => steps } },
      spend(spent: number) {
        execution.stepsLeft -= spent;
        if (execution.stepsLeft < 0) throw new BudgetExceeded();
      },
    };
    return execution as unknown as Execution;
  }

  function outcome(sources: Sources<object>, text: string, stepsLeft: number) {
    const execution = transaction(stepsLeft);
    try {
      return ['kind' in sources.get(execution, text), execution.stepsLeft];
    } catch (failure) {
      if (!(failure instanceof BudgetExceeded)) throw failure;
      return 'undone';
    }
  }

  it.each([1, 300, 1000])('changes nothing for a text of %i statements', (statements) => {
    const text = dense(statements);
    const warm = newSources();
    const rich = transaction(1e6, 1e6);
    warm.get(rich, text);
    const cost = 1e6 - rich.stepsLeft;
    for (const left of [0, cost - 1, cost, 74_999, 75_000, 75_001, 100_000]) {
      if (left > 100_000) continue;
      expect(outcome(newSources(), text, left)).toEqual(outcome(warm, text, left));
    }
  });

  it('is no more than a few megabytes of source', () => {
    const sources = newSources();
    const get = (text: string) => sources.get(transaction(1e9, 1e9), text);
    const first = get('return 1');
    expect(get('return 1')).toBe(first);
    get(`--${'a'.repeat(2_100_000)}`);
    expect(get('return 1')).not.toBe(first);
  });
});

async function connect(level = 2): Promise<RawClient> {
  const { client } = await connected({}, undefined, level);
  return client;
}

async function exec(client: RawClient, texts: readonly string[]): Promise<string> {
  await client.call('MULTI');
  for (const text of texts) await client.call('EVAL', text, '0');
  return client.call('EXEC');
}

const library = (name: string, text: string) =>
  `#!lua name=${name}\n${text} redis.register_function('${name}', function() return 1 end)`;

it('refuses dense source from level 2 on, and takes a long comment', async () => {
  const text = dense(8000);
  expect(await (await connect(1)).call('EVAL', text, '0')).toBe('$-1\r\n');
  const client = await connect();
  expect(await client.call('EVAL', text, '0')).toMatch(TOO_LARGE);
  expect(await client.call('EVAL_RO', text, '0')).toMatch(TOO_LARGE);
  expect(await client.call('SCRIPT', 'LOAD', text)).toMatch(TOO_LARGE);
  expect(await client.call('FUNCTION', 'LOAD', library('l', text))).toMatch(TOO_LARGE);
  expect(await client.call('EVAL', `#!lua${' '.repeat(300_000)}\n`, '0')).toMatch(TOO_LARGE);
  expect(await client.call('EVAL', `return 1 --${text.repeat(20)}`, '0')).toBe(':1\r\n');
});

it('counts each short source of an EXEC, and each once', async () => {
  const client = await connect();
  const same = Array<string>(20).fill(dense(900));
  expect(await exec(client, same)).toBe(`*20\r\n${'$-1\r\n'.repeat(20)}`);
  const different = same.map((text, i) => `${text} --${i}`);
  expect(await exec(client, different)).toContain(OVER_BUDGET);
  const wrong = different.map((text) => `${text}\n(`);
  expect(await exec(client, wrong)).toContain(OVER_BUDGET);
});

it('counts each run of an EXEC, however short', async () => {
  const client = await connect();
  client.write(Buffer.from(`MULTI\r\n${'EVAL return 0\r\n'.repeat(5000)}EXEC\r\n`));
  for (let i = 0; i <= 5000; i++) await client.next();
  expect(await client.next()).toContain(OVER_BUDGET);
});

it('counts the library of a function that is called, and no other', async () => {
  const client = await connect();
  for (const name of ['a', 'b']) await client.call('FUNCTION', 'LOAD', library(name, dense(5000)));
  const call = async (...names: string[]) => {
    await client.call('MULTI');
    for (const name of names) await client.call('FCALL', name, '0');
    return client.call('EXEC');
  };
  expect(await call('b', 'b')).toBe('*2\r\n:1\r\n:1\r\n');
  expect(await call('a', 'b')).toContain(OVER_BUDGET);
});
