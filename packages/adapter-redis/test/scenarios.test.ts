import { readdirSync, readFileSync } from 'node:fs';
import { afterEach, describe, expect, it } from 'vitest';
import { type OpenServer, openServer } from './open-server.ts';
import { runScenario } from './scenario.ts';

const folder = new URL('./scenarios/', import.meta.url);

describe('a scenario file shows every reply byte for byte', () => {
  let server: OpenServer;

  afterEach(() => server.close());

  for (const file of readdirSync(folder)) {
    it(file, async () => {
      const level = /\.level-(\d)\./.exec(file)?.[1];
      server = await openServer({}, undefined, level === undefined ? undefined : Number(level));
      const text = readFileSync(new URL(file, folder), 'utf8').replace(/\n+$/, '');
      expect(await runScenario(text, server)).toBe(text);
    });
  }
});
