import { mkdirSync, writeFileSync } from 'node:fs';
import { get } from 'node:http';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { temporaryDirectory } from '../../../test/support/directories.ts';
import { type OpenAdmin, openAdmin } from './open-admin.ts';

const parent = temporaryDirectory(afterAll, 'lockstep-console-');
const consoleDirectory = join(parent, 'built');
let opened: OpenAdmin;
const url = (path: string) => `http://127.0.0.1:${opened.admin.port}${path}`;

beforeAll(async () => {
  opened = await openAdmin({ consoleDirectory });
});
afterAll(async () => {
  await opened.close();
});

it('says that the console is not built, and how to build it', async () => {
  const answer = await fetch(url('/'));
  expect(answer.status).toBe(404);
  expect(await answer.json()).toEqual({
    error: 'the console is not built',
    hint: expect.stringContaining('npm run build'),
  });
});

describe('a built console', () => {
  beforeAll(() => {
    mkdirSync(join(consoleDirectory, 'assets'), { recursive: true });
    writeFileSync(join(consoleDirectory, 'index.html'), '<title>page</title>');
    writeFileSync(join(consoleDirectory, 'assets/index-a_1.js'), 'export {};');
    writeFileSync(join(parent, 'outside.js'), 'outside');
  });

  it('is served at / under a policy that allows nothing inline or foreign', async () => {
    const answer = await fetch(url('/?from=alert'));
    expect(await answer.text()).toBe('<title>page</title>');
    expect(answer.headers.get('content-type')).toBe('text/html; charset=utf-8');
    expect(answer.headers.get('cache-control')).toBe('no-cache');
    const policy = answer.headers.get('content-security-policy');
    expect(policy).toContain("default-src 'none'");
    expect(policy).toContain("frame-ancestors 'none'");
    expect(policy).not.toMatch(/unsafe|\*|:/);
  });

  it('lets browsers keep its assets', async () => {
    const answer = await fetch(url('/assets/index-a_1.js'));
    expect(await answer.text()).toBe('export {};');
    expect(answer.headers.get('content-type')).toBe('text/javascript; charset=utf-8');
    expect(answer.headers.get('cache-control')).toContain('immutable');
  });

  it.each(['/nothing', '/assets/', '/assets/gone.js', '/assets/../../outside.js'])(
    'answers %s with a JSON 404',
    async (path) => {
      // Unlike fetch, `get` sends the dots as they are.
      const answer = await new Promise((resolve) =>
        get({ host: '127.0.0.1', port: opened.admin.port, path }, (one) => resolve(one.resume())),
      );
      expect(answer).toMatchObject({
        statusCode: 404,
        headers: { 'content-type': 'application/json' },
      });
    },
  );
});
