// @module-tag change

import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { adapterJournal } from '../../admin/src/history/lock-events.ts';
import { LockMonitor } from '../../admin/src/index.ts';
import { commandTable } from '../src/commands/command-table.ts';
import { redisAdapter } from '../src/index.ts';
import { LockHistory } from '../src/local/locks/history-view.ts';
import { connected } from './connected.ts';
import { type OpenServer, openServer } from './open-server.ts';
import { RawClient } from './raw-client.ts';

describe('LOCK HISTORY when its room is used up', () => {
  let server: OpenServer;
  let client: RawClient;
  beforeEach(async () => {
    ({ server, client } = await connected({}));
  });

  const history = async (name: string): Promise<string> =>
    (await client.call('LOCK', 'HISTORY', name)).match(/acquire|delete|by-\d+/g)?.join(' ') ?? '';

  it('forgets the oldest locks, and nothing of theirs shows in newer ones', async () => {
    const script = `for i = ARGV[1] + 0, ARGV[1] + 49 do
      redis.call('SET', ARGV[2] .. i, 'by-' .. i .. ARGV[2], 'PX', 600000)
      if i % 2 == 1 then redis.call('DEL', ARGV[2] .. i) end
    end`;
    const long = 'x'.repeat(1000);
    for (let first = 0; first < 4000; first += 50) {
      expect(await client.call('EVAL', script, '0', `${first}`, long)).toBe('$-1\r\n');
    }
    expect(await history(`${long}0`)).toBe('');
    for (let i = 3900; i < 4000; i += 2) {
      expect(await history(`${long}${i}`)).toBe(`acquire by-${i}`);
      expect(await history(`${long}${i + 1}`)).toBe(`delete by-${i + 1} acquire by-${i + 1}`);
    }
  });

  it('takes a flush with the arguments of 0.5.0', async () => {
    const [own, { state }] = [new LockHistory(commandTable, undefined), server.replica];
    server.replica.subscribe({
      skipped() {},
      transaction(one) {
        for (const event of one.events) if (event.key === 'lock') own.changed(0, event, one, state);
      },
    });
    await client.call('SET', 'lock', 'me', 'PX', '600000');
    own.cleared(0, 7);
    expect(own.of(state, 0, 'lock').map(({ name }) => name)).toEqual(['flush', 'acquire']);
  });

  it('records a delete in a transaction whose GUARD lacks its command', async () => {
    await client.call('SET', 'lock', 'by-1', 'PX', '600000');
    for (const line of ['MULTI', 'GUARD HIGH lock 1', 'DEL lock']) {
      await client.call(...line.split(' '));
    }
    expect(await client.call('EXEC')).toMatch(/^\*2\r\n-ERR wrong number.*\r\n:1\r\n$/);
    expect(await history('lock')).toBe('delete by-1 acquire by-1');
  });

  it('keeps the last 32 events of one lock', async () => {
    for (let i = 1; i <= 40; i++) await client.call('SET', 'lock', `by-${i}`, 'PX', '600000');
    const last = Array.from({ length: 32 }, (_, back) => `acquire by-${40 - back}`);
    expect(await history('lock')).toBe(last.join(' '));
  });
});

let monitor: LockMonitor;
function journalOf(replica: OpenServer['replica']) {
  monitor = new LockMonitor(replica, [redisAdapter]);
  return adapterJournal(monitor, monitor.sourceOf('redis')!);
}

const namesIn = (reply: string): string =>
  [...reply.matchAll(/event\r\n\$\d+\r\n(\w+)/g)]
    .map(([, name]) => name)
    .reverse()
    .join(' ');

it('ends with a gap if the search runs out of time', async () => {
  const { client } = await connected({ journalOf });
  await client.call('SET', 'n', 'me', 'NX', 'PX', '600000');
  const { journal } = monitor;
  journal.resume(journal.reached, '');
  await client.call('DEL', 'n');
  expect(namesIn(await client.call('LOCK', 'HISTORY', 'n'))).toBe('acquire delete');
  const scan = journal.scan.bind(journal);
  journal.scan = (one) => scan({ ...one, deadlineMs: 0 });
  expect(namesIn(await client.call('LOCK', 'HISTORY', 'n'))).toBe('gap delete');
  expect(namesIn(await client.call('LOCK', 'HISTORY', 'n', 'COUNT', '1'))).toBe('delete');
});

describe.each([
  ['a journal', { journalOf }],
  ['no journal', {}],
])('LOCK HISTORY with %s', (_, options) => {
  let server: OpenServer;
  let client: RawClient;
  beforeAll(async () => {
    server = await openServer(options);
    client = await RawClient.open(server.port);
  });
  afterAll(async () => {
    client.close();
    await server.close();
  });

  const script = (name: string) => `redis.call('${name}',KEYS[1])`;
  let count = 0;
  async function say(lines: string): Promise<string> {
    const replies = lines.split('; ').map((line) => client.call(...line.split(' ')));
    return (await Promise.all(replies)).at(-1)!;
  }

  it('counts each change once in INFO, and shows the address of LOCK ACQUIRE', async () => {
    await say('LOCK ACQUIRE a me PX 9000; PEXPIRE a 10000; PEXPIRE a 11000; LOCK FORCE a');
    await say('SET a cached PX 9000; DEL a; SET a me NX PX 9000; DELIFEQ a me');
    const history = await say('LOCK HISTORY a');
    expect(namesIn(history)).toBe('acquire extend force acquire delete acquire release');
    expect(history.match(/127\.0\.0\.1:/g)).toHaveLength(3);
    expect(
      (await say('INFO everything')).match(/(?<=lock_)(acq|ex|rel|dis|for)\w+:\d+/g)!.join(' '),
    ).toBe('acquire:3 extend:2 release:2 expire:0 disconnect:0 force:1');
  });

  it('answers inside MULTI, with old events and those of the transaction', async () => {
    await say('SELECT 5; SET quiet me NX PX 9000; SELECT 0');
    const busy =
      "for i = 1, 100 do redis.call('SET', ARGV[1], 'b', 'NX', 'PX', 9) redis.call('DEL', ARGV[1]) end";
    for (let i = 0; i < 4; i++) await client.call('EVAL', busy, '0', 'x'.repeat(1000));
    const reply = await say('MULTI; SELECT 5; DEL quiet; LOCK HISTORY quiet; SELECT 0; EXEC');
    expect(namesIn(reply)).toBe('acquire delete');
  });

  it('keeps the order of a flush and a grant in one transaction', async () => {
    await say('MULTI; SET f one NX PX 9000; FLUSHDB; SET f two NX PX 9000; EXEC');
    expect(namesIn(await say('LOCK HISTORY f'))).toBe('acquire flush acquire');
  });

  describe.each(['SET KEY me NX PX 600000', 'LOCK ACQUIRE KEY me PX 600000'])('%s', (take) => {
    it.each([
      ['LOCK RELEASE KEY me', 'release'],
      ['delifeq KEY me', 'release'],
      ['DELEX KEY ifeq me', 'release'],
      ['SET KEY data IFEQ me', 'release'],
      [`EVAL ${script('del')} 1 KEY me`, 'release'],
      [`EvalSha SHA 1 KEY ${'x '.repeat(40)}me`, 'release'],
      [`EvaL ${script('del')} 1 KEY me`, 'release'],
      ['GUARD KEY TOKEN DEL KEY', 'release'],
      ['WATCH KEY; MULTI; DEL KEY; EXEC', 'release'],
      ['LOCK WATCH KEY TOKEN; MULTI; DEL KEY; EXEC', 'release'],
      ['MULTI; DELIFEQ KEY me; EXEC', 'release'],
      ['LOCK FORCE KEY', 'force'],
      ['LOCK FORCE KEY DELAY 600000', 'force'],
      ['DEL KEY', 'delete'],
      ['DEL KEY me', 'delete'],
      ['UNLINK KEY', 'delete'],
      ['GETDEL KEY', 'delete'],
      ['DELEX KEY IFNE you', 'delete'],
      ['EXPIRE KEY 0', 'delete'],
      ['GETEX KEY PXAT 1', 'delete'],
      [`EVAL ${script('del')} 1 KEY you`, 'delete'],
      ['MULTI; DEL KEY; EXEC', 'delete'],
      ['MULTI; DEL KEY; LOCK FORCE other; EXEC', 'delete'],
      ['SET KEY you', 'overwrite'],
      ['SET KEY you PX 600000', 'overwrite acquire'],
      ['APPEND KEY 2', 'overwrite acquire'],
      ['SET KEY-2 you; RENAME KEY-2 KEY', 'overwrite'],
      ['SET KEY-2 you; COPY KEY-2 KEY REPLACE', 'overwrite'],
      ['RENAME KEY KEY-2', 'rename'],
      ['MOVE KEY 1', 'rename'],
      ['SWAPDB 0 2', 'rename'],
      ['FLUSHDB', 'flush'],
      ['PEXPIRE KEY 300000', 'shorten'],
      ['PEXPIRE KEY 900000', 'extend'],
      ['PERSIST KEY', 'extend'],
      ['LOCK EXTEND KEY me PX 300000', 'extend'],
    ])('%s: %s', async (commands, events) => {
      const key = `lock-${count++}`;
      const sha = (await client.call('SCRIPT', 'LOAD', script('unlink'))).split('\r\n')[1]!;
      await client.call('SET', 'other', 'x');
      await client.call(...take.replace('KEY', key).split(' '));
      const token = (await client.call('FENCE', key)).slice(1, -2);
      for (const command of commands.split('; ')) {
        const words = command
          .replace(/\bKEY\b/g, key)
          .replace('TOKEN', token)
          .replace('SHA', sha);
        expect(await client.call(...words.split(' '))).not.toMatch(/^-/);
      }
      expect(namesIn(await client.call('LOCK', 'HISTORY', key))).toBe(`acquire ${events}`);
    });
  });
});
