import { BinaryReader, UnknownFormatError } from '@lockstep/model';
import { encodeSetOption, QUOTA_OPTION } from '@lockstep/state-machine';
import { describe, expect, it } from 'vitest';
import { consulExtension } from '../src/index.ts';
import { apply, openPort } from './open-port.ts';

describe('kv', () => {
  it('reads a key in every form', async () => {
    const { ask, text, json } = await openPort();
    expect(await ask('GET kv/a')).toMatchObject({ status: 404, text: '', index: 1 });
    expect(await text('GET kv/?keys')).toBe('[]');
    for (const key of ['d/x/1', 'd/x/2', 'd%2Fy', 'dx', '%C3%A4']) await ask(`PUT kv/${key}`, 'v');
    expect(await json('GET kv/dx')).toEqual([
      { LockIndex: 0, Key: 'dx', Flags: 0, Value: 'dg==', CreateIndex: 5, ModifyIndex: 5 },
    ]);
    expect(await ask('GET kv/dx?raw')).toMatchObject({
      text: 'v',
      headers: { 'x-content-type-options': 'nosniff' },
    });
    expect(await json('GET kv/d?recurse=false')).toHaveLength(4);
    expect(await json('GET kv/d/?keys&separator=/')).toEqual(['d/x/', 'd/y']);
    expect(await json('GET kv/?keys&separator=%2F')).toEqual(['d/', 'dx', 'ä']);
  });

  it('keeps all 64 bits of the flags', async () => {
    const { text } = await openPort();
    await text('PUT kv/a?flags=18446744073709551615');
    expect(await text('GET kv/a')).toContain('"Flags":18446744073709551615,"Value":null');
    const key = '"Key":"b 16210313421097356768 \\" 16210313421097356768"';
    const set = `[{"kv":{"verb":"set",${key},"flags":16210313421097356769}}]`;
    expect(await text('PUT txn', set)).toContain(`${key},"Flags":16210313421097356769`);
  });

  it('writes and deletes only at the expected index', async () => {
    const { text, entry } = await openPort();
    expect(await text('PUT kv/a?cas=0', '1')).toBe('true');
    expect(await text('PUT kv/a?cas=0', '2')).toBe('false');
    const { ModifyIndex } = await entry('a');
    await text('PUT kv/a', '1');
    expect(await text('DELETE kv/a?cas=0')).toBe('false');
    expect(await text(`PUT kv/a?cas=${ModifyIndex}`, '3')).toBe('true');
    expect(await text(`DELETE kv/a?cas=${ModifyIndex}`)).toBe('false');
    expect(await text(`DELETE kv/a?cas=${ModifyIndex + 1}`)).toBe('true');
    expect(await text('DELETE kv/a?cas=7')).toBe('true');
  });

  it('sends a long listing in pieces', async () => {
    const { ask, json } = await openPort();
    const value = 'v'.repeat(100_000);
    for (let i = 0; i < 10; i++) await ask(`PUT kv/big/${i}`, value);
    const entries = await json('GET kv/big?recurse');
    expect(entries.map(({ Value }) => atob(Value))).toEqual(Array(10).fill(value));
  });

  it('frees space, releases and renews when the store is full, and adds nothing', async () => {
    const { ask, text, txn, session, replica } = await openPort();
    const id = await session({ TTL: '10s' });
    await ask(`PUT kv/lock?acquire=${id}`, 'me');
    for (const key of ['a', 'b']) await ask(`PUT kv/${key}`, 'v'.repeat(100_000));
    await apply(replica, encodeSetOption(QUOTA_OPTION.name, 50_000));
    const refused = [
      await ask('PUT kv/c', 'v'),
      await ask(`PUT kv/a?acquire=${id}`),
      await ask('PUT session/create'),
      await txn({ Verb: 'delete', Key: 'lock' }, { Verb: 'set', Key: 'c' }),
    ];
    const full = { status: 500, text: expect.stringContaining('full') };
    for (const answer of refused) expect(answer).toMatchObject(full);
    expect((await ask(`PUT session/renew/${id}`)).status).toBe(200);
    expect(await text(`PUT kv/lock?acquire=${id}`, 'me')).toBe('true');
    expect(await text(`PUT kv/lock?release=${id}`, 'released')).toBe('true');
    expect(await text(`PUT session/destroy/${id}`)).toBe('true');
    for (const key of ['a', 'b']) expect(await text(`DELETE kv/${key}`)).toBe('true');
    expect(await text('PUT kv/c', 'v')).toBe('true');
  });
});

describe('txn', () => {
  it('lets later operations see earlier ones, at one index', async () => {
    const { ask, txn, entry } = await openPort();
    for (const key of ['t/old', 't/again']) await ask(`PUT kv/${key}`, 'v');
    const { text } = await txn(
      { Verb: 'delete-tree', Key: 't/' },
      { Verb: 'cas', Key: 't/again', Index: 0, Value: 'eA==' },
      { Verb: 'check-not-exists', Key: 't/old' },
      { Verb: 'get-tree', Key: 't/' },
      { Verb: 'get-or-empty', Key: 't/old' },
    );
    const again = await entry('t/again');
    expect(again).toMatchObject({ Value: 'eA==', CreateIndex: 4, ModifyIndex: 4 });
    expect(JSON.parse(text).Results.map(({ KV }) => KV)).toMatchObject([
      { ...again, Value: null },
      again,
      { Key: 't/old', Value: null, ModifyIndex: 0 },
    ]);
  });

  it('writes nothing if one operation fails, and lists every failure', async () => {
    const { ask, txn } = await openPort();
    const { status, text } = await txn(
      { Verb: 'check-session', Key: 'lock', Session: 's' },
      { Verb: 'set', Key: 'a' },
      { Verb: 'check-not-exists', Key: 'a' },
    );
    expect(status).toBe(409);
    expect(JSON.parse(text).Errors).toEqual([
      { OpIndex: 0, What: 'failed to check session, key "lock" doesn\'t exist' },
      { OpIndex: 2, What: 'key "a" exists' },
    ]);
    expect((await ask('GET kv/a')).status).toBe(404);
  });

  it('gives a new token to a lock that changes hands within it', async () => {
    const { ask, txn, session, text } = await openPort();
    const [first, second] = [await session(), await session()];
    const { token } = await ask(`PUT kv/l?acquire=${first}`);
    const moved = await txn(
      { Verb: 'unlock', Key: 'l', Session: first },
      { Verb: 'lock', Key: 'l', Session: second },
    );
    expect(moved.token).toBeGreaterThan(token);
    await ask(`PUT session/destroy/${first}`);
    expect(await text('GET kv/l')).toContain(`"Session":"${second}"`);
  });
});

it('refuses stored keys, sessions and holds with bits of newer software', () => {
  const extensible = consulExtension.keyspaces.filter(
    ({ name }) => !/tombstones|restores|revisions|checks/.test(name),
  );
  expect(extensible).toHaveLength(5);
  for (const { codec } of extensible) {
    const stored = Buffer.alloc(20).fill(0x80, 0, 1);
    expect(() => codec.decode(new BinaryReader(stored))).toThrow(UnknownFormatError);
  }
});
