import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { readAll, type Target } from '../src/index.ts';

/** Above one part of an upload to S3. */
const LARGE = randomBytes(5 * 1024 * 1024 + 1);

/** What every target promises. `open` returns an empty one. */
export function testTarget(open: () => Promise<Target>): void {
  test.each([
    ['an empty', Buffer.alloc(0)],
    ['a small', Buffer.from('small')],
    ['a part-sized', LARGE.subarray(1)],
    ['a large', LARGE],
  ])('stores %s file, and never overwrites it', async (_, content) => {
    const target = await open();
    expect(await target.put('a/b', [content.subarray(0, 3), content.subarray(3)])).toBe(true);
    expect(await target.put('a/b', [content, Buffer.from('other')])).toBe(false);
    expect((await readAll(target.get('a/b'))).equals(content)).toBe(true);
    expect(await target.list('')).toEqual([{ name: 'a/b', size: content.length }]);
  });

  test('gives a name to one of several writers', async () => {
    const target = await open();
    const won = await Promise.all([0, 1, 2].map((i) => target.put('a', [Buffer.of(i)])));
    expect(won.filter(Boolean)).toHaveLength(1);
    expect([...(await readAll(target.get('a')))]).toEqual([won.indexOf(true)]);
  });

  test('stores nothing if the source fails or the caller aborts', async () => {
    const target = await open();
    const reason = new Error('stop');
    function* failing() {
      yield LARGE;
      throw reason;
    }
    await expect(target.put('a', failing())).rejects.toBe(reason);
    const caller = new AbortController();
    function* aborted() {
      yield Buffer.from('begun');
      caller.abort(reason);
      yield Buffer.from('ended');
    }
    await expect(target.put('a', aborted(), caller.signal)).rejects.toBe(reason);
    await expect(target.list('', caller.signal)).rejects.toBe(reason);
    await expect(readAll(target.get('a', caller.signal))).rejects.toBe(reason);
    await expect(target.delete('a', caller.signal)).rejects.toBe(reason);
    expect(await target.list('')).toEqual([]);
  });

  test('lists by any prefix, and deletes', async () => {
    const target = await open();
    for (const name of ['b/2', 'b/10', 'b-c/1', 'a']) await target.put(name, [Buffer.of(1)]);
    const names = async (prefix: string) => (await target.list(prefix)).map(({ name }) => name);
    expect(await names('')).toEqual(['a', 'b-c/1', 'b/10', 'b/2']);
    expect(await names('b')).toEqual(['b-c/1', 'b/10', 'b/2']);
    expect(await names('b/1')).toEqual(['b/10']);
    expect(await names('c/')).toEqual([]);
    const all = await target.list('');
    for (const after of ['a', 'b', 'b-c/1', 'b/', 'b/10', 'b/2']) {
      const later = all.filter(({ name }) => name > after);
      expect(await target.list('', undefined, after)).toEqual(expect.arrayContaining(later));
    }
    await target.delete('b/2');
    await target.delete('b/2');
    expect(await names('b/')).toEqual(['b/10']);
    await expect(readAll(target.get('b/2'))).rejects.toMatchObject({ fault: 'missing' });
    await expect(target.put('../a', [])).rejects.toThrow('not a name');
  });
}
