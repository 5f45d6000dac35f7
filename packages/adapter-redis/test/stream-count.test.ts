import { fromByteString } from '@lockstep/model';
import { createStateMachine } from '@lockstep/state-machine';
import { expect, it } from 'vitest';
import { redisExtension } from '../src/index.ts';
import { connected } from './connected.ts';
import { BOOTSTRAP } from './open-server.ts';

const MAX = '9007199254740991';
const SET_COUNT = ['XSETID', 's', '1-1', 'ENTRIESADDED'];
const IN_SCRIPT = ['EVAL', 'return redis.call(unpack(ARGV))', '0'];

async function streamAt(level: number) {
  const { server, client } = await connected({}, undefined, level);
  await client.call('XADD', 's', '1-1', 'a', 'b');
  const copy = async (): Promise<string> => {
    const payload = (await client.call('DUMP', 's')).replace(/^.*\r\n|\r\n$/g, '');
    return client.call('RESTORE', 'copy', '0', payload);
  };
  return { server, client, copy };
}

it('refuses a count that it cannot store exactly, and restores the highest', async () => {
  const { client, copy } = await streamAt(7);
  expect(await client.call(...SET_COUNT, '9007199254740992')).toContain(`at most ${MAX}`);
  expect(await client.call(...SET_COUNT, MAX)).toBe('+OK\r\n');
  expect(await client.call('XADD', 's', '2-1', 'a', 'b')).toContain('lower it with XSETID');
  expect(await copy()).toBe('+OK\r\n');
  await client.call(...SET_COUNT, '1');
  expect(await client.call('XADD', 's', '2-1', 'a', 'b')).toBe('$3\r\n2-1\r\n');
});

it('applies level 6 as 0.6.0 does, and loads the count that this stores', async () => {
  const { server, client, copy } = await streamAt(6);
  expect(await client.call(...IN_SCRIPT, ...SET_COUNT, '9223372036854775807')).toBe('+OK\r\n');
  expect(await copy()).toContain('Bad data format');
  for (const id of ['2-1', '3-1']) await client.call('XADD', 's', id, 'a', 'b');
  expect(await client.call('XINFO', 'STREAM', 's')).toContain(':9007199254740992\r\n');
  const checkpoint = { set: () => {} };
  const machine = createStateMachine({
    extensions: [redisExtension],
    image: checkpoint,
    bootstrap: BOOTSTRAP,
  });
  for (const { key, value } of server.checkpoint.records())
    machine.load(fromByteString(key), value);
  machine.loaded();
  expect(machine.stateHash()).toBe(server.replica.state.stateHash());
});
