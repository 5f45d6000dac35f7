import { fromByteString } from '@lockstep/model';
import { LocalCheckpoint } from '@lockstep/replica';
import { createStateMachine, encodeSetOption } from '@lockstep/state-machine';
import { afterEach, expect, it } from 'vitest';
import { redisExtension } from '../src/index.ts';
import { sha1 } from '../src/wire/sha1.ts';
import { BOOTSTRAP, type OpenServer, openServer } from './open-server.ts';
import { RawClient } from './raw-client.ts';

const NAMES = [...'abcdef'];
/** Given an argument it never ends, and is undone. */
const bodyOf = (name: string) => `while ARGV[1] do end return '${name}'`;

let server: OpenServer;
let client: RawClient;

async function open(level: number): Promise<void> {
  server = await openServer({}, undefined, level);
  server.replica.submit(encodeSetOption('redis-evaluated-scripts-max', 3));
  client = await RawClient.open(server.port);
}

async function close(): Promise<void> {
  client.close();
  await server.close();
}

/** Also raises the feature level. */
async function reload(): Promise<void> {
  const { checkpoint, replica } = server;
  const options = {
    extensions: [redisExtension],
    image: new LocalCheckpoint(),
    bootstrap: BOOTSTRAP,
  };
  const machine = createStateMachine(options);
  for (const { key, value } of checkpoint.records()) machine.load(fromByteString(key), value);
  machine.loaded();
  expect(machine.stateHash()).toBe(replica.state.stateHash());
  await close();
  server = await openServer({}, machine);
  client = await RawClient.open(server.port);
}

function take(step: string): unknown {
  const [verb, name = verb!] = step.split(':');
  const body = bodyOf(name);
  if (verb === 'reload') return reload();
  if (verb === 'flush') return client.call('SCRIPT', 'FLUSH');
  if (verb === 'load') return client.call('SCRIPT', 'LOAD', body);
  if (verb === 'sha') return client.call('EVALSHA', sha1(body), '0');
  if (verb === 'undone') return client.call('EVAL', body, '0', 'for ever');
  return client.call(verb === 'ro' ? 'EVAL_RO' : 'EVAL', body, '0');
}

afterEach(close);

it.each([
  [2, 'a b c d', 'bcd'],
  [2, 'c b a d', 'abd'],
  [2, 'a b c a d', 'acd'],
  [2, 'a b c c b a d e', 'ade'],
  [2, 'a b c sha:a d', 'bcd'],
  [2, 'a b c a reload d b', 'abd'],
  [2, 'a b c b a reload c d', 'acd'],
  [2, 'a b c undone:a undone:f d', 'bcd'],
  [2, 'load:a a b c load:b d e f', 'abdef'],
  [2, 'a b c flush c b a d', 'abd'],
  [2, 'ro:a ro:b ro:c ro:a ro:d', 'bcd'],
  [1, 'ro:a', ''],
  [1, 'a b c reload a b d', 'abd'],
])('at level %i, of three that EVAL may keep, %s leaves %s', async (level, steps, kept) => {
  await open(level);
  for (const step of steps.split(' ')) await take(step);
  const reply = await client.call('SCRIPT', 'EXISTS', ...NAMES.map((name) => sha1(bodyOf(name))));
  expect(NAMES.filter((_, i) => reply.split('\r\n')[i + 1] === ':1').join('')).toBe(kept);
});

it('writes no body again when EVAL uses it, and nothing for the one used last', async () => {
  await open(2);
  const bodies = NAMES.slice(0, 2).map((name) => bodyOf(name).padEnd(5000));
  for (const body of bodies) await client.call('EVAL', body, '0');
  const written: string[] = [];
  server.replica.subscribe({
    skipped() {},
    transaction({ events }) {
      for (const event of events) if (event.kind === 'change') written.push(event.keyspace.name);
    },
  });
  for (const at of [1, 0, 0]) await client.call('EVAL', bodies[at]!, '0');
  expect(written).toEqual(['redis/script-uses']);
});
