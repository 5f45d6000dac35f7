import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { temporaryDirectory } from '../../../test/support/directories.ts';
import {
  canonicalPath,
  type FenceStore,
  FileFenceStore,
  fenceRequests,
  type HttpFence,
  MemoryFenceStore,
  TokenSigner,
} from '../src/index.ts';
import { EXPRESS } from './express.ts';
import { serve } from './serve.ts';

describe.each(EXPRESS)('%s', (_, express) => {
  function shop(options: Partial<HttpFence> = {}, mounts = ['/stock', '/orders']) {
    const fence = fenceRequests({ store: new MemoryFenceStore(), resource: 'path', ...options });
    const app = express();
    for (const mount of mounts) app.use(mount, fence);
    return serve(app.use((_request, response) => response.send('written')));
  }

  it.each([['/'], ['/stock']])('every spelling has one mark, mounted at %s', async (mount) => {
    const { status, port } = await shop({}, [mount]);
    expect(await status('/stock/a:%C3%A9?books=7', 2)).toBe(200);
    const spellings = [
      '/stock/a:%C3%A9?books=9',
      '/stock/a:%C3%A9#top',
      '/stock/a:%C3%A9/',
      '/stock//a:%C3%A9',
      '/stock/./a:%C3%A9',
      '/stock/x/../a:%C3%A9',
      '/stock/x/%2e%2E/a:%C3%A9',
      '/stock/a%3A%C3%A9',
      '/stock/%61%3a%c3%a9',
      '/STOCK/A:%C3%89',
      `http://127.0.0.1:${port}/stock/a:%C3%A9?books=9`,
    ];
    for (const path of spellings) expect(await status(path, 1), path).toBe(412);
    expect(await status('/stock/other', 1)).toBe(200);
  });

  it('gives all routes of a named resource one mark, also beside the marks of paths', async () => {
    const store = new MemoryFenceStore();
    await store.guard('/stock/7', 34, async () => undefined);
    const app = express().use('/stock', fenceRequests({ store, resource: 'path' }));
    const resource = (request) => `stock:${Number(request.params.id)}`;
    app.use('/stock/:id', fenceRequests({ store, resource }));
    const { status } = await serve(app.use((_request, response) => response.end()));
    expect(await status('/stock/42', 34)).toBe(200);
    for (const path of ['/stock/42/sell', '/stock/042', '/stock/7']) {
      expect(await status(path, 33), path).toBe(412);
    }
  });

  it('keeps the mount path', async () => {
    const { status } = await shop();
    expect(await status('/stock/42', 9)).toBe(200);
    expect(await status('/orders/42', 3)).toBe(200);
    expect(await status('/stock/42', 3)).toBe(412);
  });

  it('uses the path that an earlier middleware rewrote', async () => {
    const app = express().use((request, _response, next) => {
      request.url = request.url.replace('/v1', '');
      next();
    });
    app.use('/stock', fenceRequests({ store: new MemoryFenceStore(), resource: 'path' }));
    const { status } = await serve(app.use((_request, response) => response.end()));
    expect([await status('/stock/42', 2), await status('/v1/stock/42', 1)]).toEqual([200, 412]);
  });

  it('a request may pass the same middleware twice', async () => {
    const { status } = await shop({}, ['/', '/stock', '/stock']);
    expect(await status('/stock/42', 2)).toBe(200);
  });

  it('accepts a signature for the full path, or for the name that 0.2.0 used', async () => {
    const signer = new TokenSigner('secret');
    const { status } = await shop({ signer });
    for (const name of ['/stock/a:b', '/stock/A:b', '/stock/A%3Ab', '/A%3Ab']) {
      expect(await status('/stock/A%3Ab', signer.sign(name, 7)), name).toBe(200);
    }
    expect(await status('/orders/A%3Ab', signer.sign('/stock/a:b', 7))).toBe(400);
  });

  it('marks that 0.2.0 stored still protect, and are not raised', async () => {
    const directory = temporaryDirectory(onTestFinished, 'fences-');
    for (const name of ['/42', '/A%3Ab/', '/7?books=1']) {
      writeFileSync(join(directory, `${encodeURIComponent(name)}.mark`), '9\n');
    }
    const { status } = await shop({ store: new FileFenceStore(directory) });
    for (const path of ['/stock/42', '/stock/A%3Ab/', '/stock/7?books=1']) {
      expect(await status(path, 8), path).toBe(412);
    }
    expect([await status('/stock/42?x', 20), await status('/orders/42', 10)]).toEqual([200, 200]);
    expect(readdirSync(directory).filter((name) => name.endsWith('.mark'))).toHaveLength(5);
  });

  it('so do those in a store that has only `guard`', async () => {
    const marks = new MemoryFenceStore();
    const store: FenceStore = { guard: (...args) => marks.guard(...args) };
    await store.guard('/42', 9, async () => undefined);
    const { status } = await shop({ store });
    expect(await status('/stock/42', 8)).toBe(412);
    expect([await status('/stock/42', 20), await status('/orders/42', 10)]).toEqual([200, 200]);
  });

  it('keeps letter case on request', async () => {
    const { status } = await shop({ caseSensitive: true });
    expect([await status('/stock/a', 2), await status('/stock/A', 1)]).toEqual([200, 200]);
    expect(await status('/stock/%61/', 1)).toBe(412);
  });

  it('warns about `resource: request.url`, and refuses a resource that is no name', async () => {
    const warn = vi.spyOn(process, 'emitWarning');
    onTestFinished(() => warn.mockRestore());
    await (await shop({ resource: (request) => request.url! })).status('/stock/42?books=7', 2);
    expect(warn).toHaveBeenCalledWith(expect.stringContaining('Name the data instead'));
    const { status } = await shop({ resource: () => undefined as never });
    expect(await status('/stock/42', 2)).toBe(400);
  });
});

it.each([undefined, null, 'stock'])('refuses to start with the resource %s', (resource) => {
  const options = { store: new MemoryFenceStore(), resource } as HttpFence;
  expect(() => fenceRequests(options)).toThrow('fenceRequests needs `resource`');
});

it('a canonical path is printable ASCII and its own canonical path', () => {
  const paths = ['', '*', '/..', '/%', '/%zz%ff', '/%00%0a', '/%2541', '/a%3Fb%23', '/é\\x', '//a'];
  for (const path of paths.map((each) => canonicalPath(each))) {
    expect(path).toMatch(/^\/[!-~]*$/);
    expect(canonicalPath(path)).toBe(path);
  }
  expect(canonicalPath('/%2541')).not.toBe(canonicalPath('/a'));
  expect(canonicalPath('/a%3Fb')).not.toBe(canonicalPath('/a'));
});
