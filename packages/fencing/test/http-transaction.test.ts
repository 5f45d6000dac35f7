// @module-tag change

import { once } from 'node:events';
import type { ServerResponse } from 'node:http';
import { DatabaseSync } from 'node:sqlite';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { finished, pipeline } from 'node:stream/promises';
import type { RequestHandler } from 'express';
import { describe, expect, it, onTestFinished } from 'vitest';
import { fenceRequests, type HttpFence, MemoryFenceStore, SqlFenceStore } from '../src/index.ts';
import { EXPRESS } from './express.ts';
import { serve, signal } from './serve.ts';

/** Sales in SQLite. A sale of an unknown book passes its INSERT and fails at COMMIT. */
async function openShop() {
  const database = new DatabaseSync(':memory:');
  onTestFinished(() => database.close());
  database.exec(`PRAGMA foreign_keys = ON;
    CREATE TABLE books (id INT PRIMARY KEY);
    INSERT INTO books VALUES (1), (2);
    CREATE TABLE sales (book INT REFERENCES books DEFERRABLE INITIALLY DEFERRED)`);
  const store = new SqlFenceStore('sqlite', async (statement, values) => {
    await new Promise(setImmediate);
    return database.prepare(statement).all(...(values as never[])) as never;
  });
  await store.create();
  return {
    store,
    sell: (book: number) => database.prepare('INSERT INTO sales VALUES (?)').run(book),
    /** Waits for the transaction in progress. */
    sales: () =>
      store.guard('sales', 1, async () =>
        database
          .prepare('SELECT * FROM sales')
          .all()
          .map((s) => s.book),
      ),
  };
}
const UNKNOWN_BOOK = 99;
const MEBIBYTE = Buffer.alloc(2 ** 20, 'x');

describe.each(EXPRESS)('%s', (_, express) => {
  async function route(handler: RequestHandler, options: Partial<HttpFence>) {
    const app = express().set('env', 'test');
    app.use((_request, response, next) => {
      response.set('X-Before', 'kept');
      next();
    });
    return serve(
      app.use(fenceRequests({ resource: 'path', ...options } as HttpFence)).use(handler),
    );
  }

  const answers: Record<string, RequestHandler> = {
    send: (_request, response) => response.status(201).set('Location', '/sale').send('sold'),
    writeHead: (_request, response) => response.writeHead(201, { Location: '/sale' }).end('sold'),
    pipe: (_request, response) => {
      response.status(201).set({ Location: '/sale', 'Content-Length': '4' }).flushHeaders();
      Readable.from(['so', 'ld']).pipe(response);
    },
  };
  it.each(Object.entries(answers))('%s: success only after the commit', async (_name, answer) => {
    const { store, sell, sales } = await openShop();
    const { send } = await route(
      (request, response, next) => {
        sell(Number(request.query.book));
        answer(request, response, next);
      },
      { store },
    );
    const failed = await send(`/stock?book=${UNKNOWN_BOOK}`, 9);
    expect(failed).toMatchObject({ status: 503, headers: { 'x-before': 'kept' } });
    expect(failed.text).toContain('only if it is safe to run twice');
    expect(failed.headers.location).toBeUndefined();
    expect((await send('/stock?book=1', 8)).status).toBe(412);
    const sold = { status: 201, text: 'sold', headers: { location: '/sale' } };
    expect(await send('/stock?book=2', 9)).toMatchObject(sold);
    expect(await sales()).toEqual([2]);
  });

  const failures: [string, number | 'reset', RequestHandler][] = [
    ['status 500', 500, (_request, response) => response.sendStatus(500)],
    ['writeHead', 502, (_request, response) => response.writeHead(502).end()],
    ['throw', 500, () => JSON.parse('{')],
    ['next(error)', 500, (_request, _response, next) => setImmediate(next, new Error('failed'))],
    ['next(error) with a status', 409, (_request, _response, next) => next({ status: 409 })],
    [
      'next(error) after a chunk',
      'reset',
      (_request, response, next) => {
        response.write('so');
        next(new Error('failed'));
      },
    ],
  ];
  it.each(failures)('%s: the work is rolled back, the mark stays', async (_name, want, fail) => {
    const { store, sell, sales } = await openShop();
    const { status } = await route(
      (request, response, next) => {
        sell(1);
        fail(request, response, next);
      },
      { store, abortGraceMs: 600_000 },
    );
    expect(await status('/stock', 9).catch(() => 'reset')).toBe(want);
    expect(await sales()).toEqual([]);
    expect(await status('/stock', 8)).toBe(412);
  });

  it('works under middleware that wraps the response, as sessions and compression do', async () => {
    const { store, sell } = await openShop();
    const { send } = await route(
      (request, response) => {
        const { writeHead, end } = response;
        Object.assign(response, {
          writeHead(status: number) {
            response.writeHead = writeHead;
            return response.set('Set-Cookie', 'id=1').writeHead(status);
          },
          end(text: string) {
            response.end = () => response;
            return end.call(response, text, 'utf8');
          },
        });
        sell(Number(request.query.book));
        response.write('so');
        response.end('ld');
      },
      { store },
    );
    const sold = { status: 200, text: 'sold', headers: { 'set-cookie': ['id=1'] } };
    expect(await send('/stock?book=1', 9)).toMatchObject(sold);
    const failed = await send(`/stock?book=${UNKNOWN_BOOK}`, 9);
    expect([failed.status, failed.headers['set-cookie']]).toEqual([503, undefined]);
  });

  it('`rollbackOn` chooses the statuses that roll back', async () => {
    const { store, sell, sales } = await openShop();
    const { status } = await route((_request, response) => sell(1) && response.sendStatus(409), {
      store,
      rollbackOn: (code) => code >= 500,
    });
    expect([await status('/stock', 9), await sales()]).toEqual([409, [1]]);
  });

  it.each([false, true])('a large response streams (Content-Length: %s)', async (hasLength) => {
    const { store, sell } = await openShop();
    const { start } = await route(
      (request, response) => {
        sell(Number(request.query.book));
        if (hasLength) response.set('Content-Length', String(20 * MEBIBYTE.length));
        Readable.from(Array(20).fill(MEBIBYTE)).pipe(response);
      },
      { store },
    );
    const download = async (book: number) =>
      (await text((await once(start(`/stock?book=${book}`, 9), 'response'))[0])).length;
    expect(await download(1)).toBe(20 * MEBIBYTE.length);
    await expect(download(UNKNOWN_BOOK)).rejects.toThrow('aborted');
  });

  it.each(['GET', 'PUT'])('%s streams at once when nothing is to commit', async (method) => {
    const store = method === 'GET' ? (await openShop()).store : new MemoryFenceStore();
    const received = signal();
    const { start } = await route(
      async (_request, response) => {
        response.write('first');
        await received.promise;
        response.end();
      },
      { store },
    );
    const [response] = await once(start('/stock', 9, method), 'response');
    expect(String((await once(response, 'data'))[0])).toBe('first');
    received.resolve();
    await finished(response);
  });

  it('a handler keeps the resource after its client has disconnected', async () => {
    const [entered, resume] = [signal<ServerResponse>(), signal()];
    const writes: string[] = [];
    const { server, start, status } = await route(
      async (request, response) => {
        const token = request.get('Fencing-Token')!;
        entered.resolve(response);
        if (token === '1') await resume.promise;
        writes.push(token);
        response.end();
      },
      { store: new MemoryFenceStore() },
    );
    const older = start('/stock', 1);
    const closed = once(await entered.promise, 'close');
    older.destroy();
    await closed;
    const newer = status('/stock', 2);
    await once(server, 'request');
    await new Promise(setImmediate);
    resume.resolve();
    expect([await newer, writes]).toEqual([200, ['1', '2']]);
  });

  it('a handler that never answers a disconnected client is rolled back', async () => {
    const { store, sell, sales } = await openShop();
    const entered = signal();
    const { start } = await route(() => sell(1) && entered.resolve(), { store, abortGraceMs: 10 });
    const request = start('/stock', 1);
    await entered.promise;
    request.destroy();
    expect(await sales()).toEqual([]);
  });
});

describe('node:http', () => {
  const answers: Record<string, (response: ServerResponse) => unknown> = {
    end: (response) => response.end('sold'),
    pipeline: (response) => pipeline(Readable.from(['so', 'ld']), response),
    finished: (response) => finished(response.end('sold')),
    callback: (response) => new Promise<void>((done) => response.end('sold', done)),
    'write callback': (response) =>
      new Promise((done) => response.write('sold', done)).then(() => response.end()),
  };
  it.each(Object.entries(answers))('work after `await %s` is committed too', async (_, answer) => {
    const { store, sell, sales } = await openShop();
    const fence = fenceRequests({ store, resource: 'path' });
    const { send } = await serve((request, response) =>
      fence(request, response, async () => {
        await answer(response);
        sell(Number(request.url!.slice(1)));
      }),
    );
    expect((await send(`/${UNKNOWN_BOOK}`, 1)).status).toBe(503);
    expect(await send('/1', 1)).toMatchObject({ status: 200, text: 'sold' });
    expect(await sales()).toEqual([1]);
  });

  it('a streamed body of known length is incomplete until the commit', async () => {
    const { store, sell } = await openShop();
    const fence = fenceRequests({ store, resource: 'path' });
    const { send } = await serve((request, response) =>
      fence(request, response, () => {
        sell(Number(request.url!.slice(1)));
        response.writeHead(200, { 'Content-Length': 4 }).write('sold', () => response.end());
      }),
    );
    expect((await send('/1', 1, 'GET')).text).toBe('sold');
    await expect(send(`/${UNKNOWN_BOOK}`, 1, 'GET')).rejects.toThrow('aborted');
  });

  it('a handler that throws: 500 and a rollback, or the answer of whoever catches', async () => {
    const { store, sell, sales } = await openShop();
    const fence = fenceRequests({ store, resource: 'path' });
    const { send } = await serve((request, response) => {
      const handled = fence(request, response, async () => {
        sell(1);
        response.end('sold');
        throw new Error('out of paper');
      });
      if (request.url === '/caught') handled.catch((e) => response.writeHead(507).end(e.message));
    });
    expect((await send('/uncaught', 1)).status).toBe(500);
    expect(await send('/caught', 1)).toMatchObject({ status: 507, text: 'out of paper' });
    expect(await sales()).toEqual([]);
  });
});
