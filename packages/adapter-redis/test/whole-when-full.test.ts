// @module-tag change

// A write that meets a limit is applied completely, or not at all.
import { submitted } from '@lockstep/replica';
import {
  encodeSetMemoryLimit,
  encodeSetOption,
  FEATURE_LEVEL,
  QUOTA_OPTION,
} from '@lockstep/state-machine';
import { addTenant } from '@lockstep/tenants/testing';
import { describe, expect, it, onTestFinished } from 'vitest';
import { openServer } from './open-server.ts';
import { RawClient } from './raw-client.ts';

const LIMIT = 1_000_000;
const OOM = /^-(\w+ .*)?OOM command not allowed/;
const LONG = 'y'.repeat(3000);
const LIBRARY = `#!lua name=lib
  redis.register_function('replace', function() return redis.call('HSET', 't:h', 'max', 20) end)
  redis.register_function('copy', function()
    redis.call('DEL', 't:h') return redis.call('COPY', 't:large', 't:h') end)`;

type Limit = 'quota' | 'memory limit' | "tenant's quota";

async function fullServer(limit: Limit, level = FEATURE_LEVEL) {
  const server = await openServer({}, undefined, level);
  onTestFinished(() => server.close());
  const { replica } = server;
  const [admin, client] = [await RawClient.open(server.port), await RawClient.open(server.port)];
  await admin.call('FUNCTION', 'LOAD', LIBRARY);
  if (limit === "tenant's quota") {
    await client.call('AUTH', (await addTenant(replica, 't', { quotaBytes: LIMIT })).secret);
  }
  await client.call('HSET', 't:h', 'max', '10');
  await client.call('SET', 't:lock', 'me', 'NX', 'PX', '60000');
  await client.call('SADD', 't:large', ...Array.from({ length: 300 }, (_, i) => `m${i}`));
  await admin.call('SET', 't:ballast', 'x'.repeat(LIMIT - 10_000));
  if (limit === 'quota') await submitted(replica, encodeSetOption(QUOTA_OPTION.name, LIMIT));
  if (limit === 'memory limit') await submitted(replica, encodeSetMemoryLimit(LIMIT));
  expect(await client.call('SET', 't:new', LONG)).toMatch(OOM);
  /** Several commands are sent as one transaction. */
  async function send(...commands: string[][]): Promise<string> {
    if (commands.length === 1) return client.call(...commands[0]!);
    await client.call('MULTI');
    for (const command of commands) await client.call(...command);
    return client.call('EXEC');
  }
  return { send, state: replica.state };
}

const script = (body: string): string[] => ['EVAL', body, '0'];
const DELETE = ['DEL', 't:h'];
const SET_FIELD = ['HSET', 't:h', 'max', '20'];
const COPY = ['COPY', 't:large', 't:h'];
const COPY_SCRIPT = script("redis.call('DEL', 't:h') return redis.call('COPY', 't:large', 't:h')");

describe.each<Limit>(['quota', 'memory limit', "tenant's quota"])('at the %s', (limit) => {
  const ofAdmins: [string, string[][]][] = [
    ['MULTI with DEL and HSET', [DELETE, SET_FIELD]],
    ['MULTI with DEL and a function', [DELETE, ['FCALL', 'replace', '0']]],
    ['a function with DEL and COPY', [['FCALL', 'copy', '0']]],
    ['MULTI with DEL and SWAPDB', [DELETE, ['SWAPDB', '0', '1']]],
  ];

  it.each<[string, string[][]]>([
    ['MULTI with DEL and a long HSET', [DELETE, ['HSET', 't:h', 'max', LONG]]],
    ['MULTI with a script and DEL', [script(`redis.call('SET', 't:n', '${LONG}')`), DELETE]],
    ['MULTI with DEL and COPY', [DELETE, COPY]],
    ['a script with DEL and COPY', [COPY_SCRIPT]],
    ['MSET', [['MSET', 't:lock', 'you', 't:new', LONG]]],
    ...(limit === "tenant's quota" ? [] : ofAdmins),
  ])('%s is refused, and changes nothing', async (_, commands) => {
    const { send, state } = await fullServer(limit);
    const { revision } = state;
    expect(await send(...commands)).toMatch(OOM);
    expect(state.revision).toBe(revision);
    expect(await send(['HGET', 't:h', 'max'])).toBe('$2\r\n10\r\n');
  });

  it('a script that has deleted a hash can write it again, as on Redis', async () => {
    const { send } = await fullServer(limit);
    await send(script("redis.call('DEL', 't:h') redis.call('HSET', 't:h', 'max', 20)"));
    expect(await send(['HGET', 't:h', 'max'])).toBe('$2\r\n20\r\n');
  });

  it('MULTI renews and releases a lock', async () => {
    const { send } = await fullServer(limit);
    const renew = ['SET', 't:lock', 'me', 'XX', 'PX', '90000'];
    expect(await send(renew, ['HINCRBY', 't:h', 'max', '1'])).toBe('*2\r\n+OK\r\n:11\r\n');
    const release = "redis.call('DEL', 't:lock') return redis.call('SET', 't:lock:x', 1, 'PX', 99)";
    expect(await send(script(release), DELETE)).toBe('*2\r\n+OK\r\n:1\r\n');
  });
});

it('a script can catch the refusal of its first write, as on Redis', async () => {
  const { send } = await fullServer('quota');
  const body = "return redis.pcall('SET', 't:new', 1).err and redis.call('DEL', 't:lock')";
  expect(await send(script(body))).toBe(':1\r\n');
});

it.each([[[DELETE, SET_FIELD]], [[COPY_SCRIPT]]])(
  'entries of feature level 7 still stop halfway (%#)',
  async (commands) => {
    const { send } = await fullServer('quota', 7);
    expect(await send(...commands)).toContain('OOM');
    expect(await send(['EXISTS', 't:h'])).toBe(':0\r\n');
  },
);
