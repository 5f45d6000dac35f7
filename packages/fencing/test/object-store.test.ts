import { createHash } from 'node:crypto';
import { expect, it } from 'vitest';
import { type ObjectStoreClient, StaleTokenError, updateObject } from '../src/index.ts';

/** As S3 does it: the ETag is a hash of the content and of nothing else. */
class HashingStore implements ObjectStoreClient {
  readonly objects = new Map<string, string>();
  /** Runs once, between a reader's look and its write. */
  meanwhile: (() => Promise<void>) | undefined;

  async get(key: string) {
    const body = this.objects.get(key);
    return body === undefined ? undefined : { body, etag: etagOf(body) };
  }

  async put(key: string, body: string, etag: string | undefined) {
    const meanwhile = this.meanwhile;
    this.meanwhile = undefined;
    await meanwhile?.();
    const current = this.objects.get(key);
    if ((current === undefined ? undefined : etagOf(current)) !== etag) return false;
    this.objects.set(key, body);
    return true;
  }
}

const etagOf = (body: string): string => createHash('md5').update(body).digest('hex');

interface Stock {
  readonly books: number;
}
const sell = (count: number) => (stock: Stock | undefined) => ({
  books: (stock?.books ?? 10) - count,
});

it('changes an object unless a higher token has', async () => {
  const store = new HashingStore();
  await updateObject(store, 'stock', 2, sell(1));
  await updateObject(store, 'stock', 3, sell(3));
  await expect(updateObject(store, 'stock', 2, sell(1))).rejects.toThrow(StaleTokenError);
  expect(JSON.parse(store.objects.get('stock') ?? '')).toEqual({ books: 6, fencingToken: 3 });
});

it('a writer overtaken between look and write is refused, even by the same content', async () => {
  const store = new HashingStore();
  await updateObject(store, 'stock', 2, sell(0));
  store.meanwhile = () => updateObject(store, 'stock', 3, sell(0));
  await expect(updateObject(store, 'stock', 2, sell(1))).rejects.toThrow(StaleTokenError);
  expect(JSON.parse(store.objects.get('stock') ?? '')).toEqual({ books: 10, fencingToken: 3 });
});

it('looks again when an equal token was faster', async () => {
  const store = new HashingStore();
  store.meanwhile = () => updateObject(store, 'stock', 2, sell(1));
  await updateObject(store, 'stock', 2, sell(2));
  expect(JSON.parse(store.objects.get('stock') ?? '')).toMatchObject({ books: 7 });
});

it.each([
  '[1,2]',
  'null',
  '"text"',
  '{"books":',
  '{"fencingToken":null}',
  '{"fencingToken":"nine"}',
  '{"fencingToken":-1}',
])('refuses to overwrite %s', async (body) => {
  const store = new HashingStore();
  store.objects.set('stock', body);
  await expect(updateObject(store, 'stock', 2, sell(1))).rejects.toThrow("Object 'stock'");
  expect(store.objects.get('stock')).toBe(body);
});

it('reads an object with a byte order mark, and awaits an async change', async () => {
  const store = new HashingStore();
  store.objects.set('stock', '\uFEFF{"books":5}\r\n');
  await updateObject<Stock>(store, 'stock', 2, async (stock) => sell(1)(stock));
  expect(JSON.parse(store.objects.get('stock')!)).toEqual({ books: 4, fencingToken: 2 });
});

it('stores nothing when the change returns no plain JSON object', async () => {
  const store = new HashingStore();
  for (const result of [undefined, null, 7, [1], new Map([[1, 2]]), { toJSON: () => ({}) }]) {
    await expect(updateObject(store, 'stock', 2, () => result as never)).rejects.toThrow(TypeError);
  }
  expect(store.objects.size).toBe(0);
});

it('a put that throws is a success if it was stored', async () => {
  const store = new HashingStore();
  const failing = (isStored: boolean): ObjectStoreClient => ({
    get: (key) => store.get(key),
    put: async (...args) => {
      if (isStored) await store.put(...args);
      throw new Error('timed out');
    },
  });
  await updateObject(failing(true), 'stock', 2, sell(1));
  await expect(updateObject(failing(false), 'stock', 2, sell(1))).rejects.toThrow('timed out');
  expect(JSON.parse(store.objects.get('stock')!).books).toBe(9);
});

it('gives up when the store refuses every write to an unchanged object', async () => {
  let puts = 0;
  const put = async () => (++puts < 100 ? false : Promise.reject(new Error('endless')));
  const update = updateObject({ get: async () => undefined, put }, 'stock', 2, sell(1));
  await expect(update).rejects.toThrow('has not changed');
});

it('needs an ETag: without one the write would be unconditional or never pass', async () => {
  const client = { get: async () => ({ body: '{}', etag: '' }), put: async () => true };
  await expect(updateObject(client, 'stock', 2, sell(1))).rejects.toThrow('no ETag');
});
