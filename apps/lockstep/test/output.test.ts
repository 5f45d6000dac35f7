// @module-tag system

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { temporaryDirectory } from '../../../test/support/directories.ts';
import { pathOf } from '../src/cli/completion.ts';
import { createProgram } from '../src/cli/program.ts';
import { commandsBelow } from '../src/cli/shared-flags.ts';
import { Progress } from '../src/client/progress.ts';
import { cut, renderTable } from '../src/client/table.ts';
import { lockstep, lockstepJson } from './run-command.ts';

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllEnvs();
});

it('every command that prints results takes -o table|json and --json', () => {
  const without = commandsBelow(createProgram())
    .filter(({ commands }) => commands.length === 0)
    .filter(({ options }) => {
      const output = options.find(({ short }) => short === '-o');
      return (
        output?.argChoices?.join() !== 'table,json' ||
        !options.some(({ long }) => long === '--json')
      );
    });
  expect(without.map(pathOf).sort()).toEqual(
    ['completion', 'demo', 'elect', 'fence sql', 'lock', 'probe', 'schedule', 'serve'].map(
      (name) => `lockstep ${name}`,
    ),
  );
});

describe('a table', () => {
  it('aligns wide characters, and shows control characters as text', () => {
    expect(
      renderTable(
        ['name', 'n'],
        [
          ['锁', '1'],
          ['a\n\x1b[2J', '2'],
        ],
      ).split('\n'),
    ).toEqual([
      '┌──────────────┬───┐',
      '│ name         │ n │',
      '├──────────────┼───┤',
      '│ 锁           │ 1 │',
      '│ a\\n\\u001b[2J │ 2 │',
      '└──────────────┴───┘',
    ]);
  });

  it('fits a terminal by cutting the middle of long cells, and moving details below the row', () => {
    const columns = [cut('name'), 'token', cut('holder'), { title: 'client', ifTooWide: 'below' }];
    const rows = [
      [
        `/jobs/${'锁'.repeat(500)}/7`,
        '12',
        '0x3b75ce3386b7067 24cc__lock__0018',
        'worker-7\x1b, 10.0.0.5:41234 via n2, kazoo',
      ],
      ['short', '13', 'me', ''],
    ];
    expect(renderTable(columns, rows, 44).split('\n')).toEqual([
      '┌────────────────┬───────┬────────────────┐',
      '│ name           │ token │ holder         │',
      '├────────────────┼───────┼────────────────┤',
      '│ /jobs/…锁锁/7  │ 12    │ 0x3b75c…__0018 │',
      '│     worker-7\\u001b, 10.0.0.5:41234 via  │',
      '│     n2, kazoo                           │',
      '│ short          │ 13    │ me             │',
      '└────────────────┴───────┴────────────────┘',
    ]);
    expect(renderTable(columns, rows)).toContain(rows[0]![0]);
  });

  it('does not pad every row to one huge name', () => {
    const rows = [['x'.repeat(50_000)], ...Array.from({ length: 10_000 }, (_, i) => [`lock-${i}`])];
    const table = renderTable(['name'], rows);
    expect(table).toContain(rows[0]![0]);
    expect(table.length).toBeLessThan(250_000);
  });
});

describe('progress', () => {
  function run(isTTY: boolean) {
    vi.useFakeTimers();
    vi.stubEnv('TERM', 'xterm');
    const written: string[] = [];
    const stream = { isTTY, write: (text: string) => written.push(text) };
    const progress = new Progress('Copying', { unit: 'keys', total: 20_000, stream });
    progress.add(5000);
    vi.advanceTimersByTime(11_000);
    progress.finish();
    vi.advanceTimersByTime(60_000);
    return written;
  }

  it('prints a line every 5 s outside a terminal', () => {
    expect(run(false)).toEqual([
      'Copying: 5,000 of 20,000 keys (25%), 1,000 keys/s, 15 s left\n',
      'Copying: 5,000 of 20,000 keys (25%), 500 keys/s, 30 s left\n',
    ]);
  });

  it('redraws one line in a terminal, and erases it at the end', () => {
    const written = run(true);
    expect(written.length).toBeGreaterThan(50);
    expect(written.join('')).not.toContain('\n');
    expect(written.at(-1)).toBe('\r\x1b[K');
  });
});

it('config names the source of each value, and hides secrets', async ({ onTestFinished }) => {
  const directory = temporaryDirectory(onTestFinished, 'lockstep-test-');
  const file = join(directory, 'member.yaml');
  writeFileSync(file, 'name: file\ndata-dir: /file\nlisten-etcd: none\nredis-password: s3cret\n');
  vi.stubEnv('LOCKSTEP_NAME', 'variable');
  vi.stubEnv('ETCD_DATA_DIR', `${directory}/variable`);
  vi.stubEnv('LOCKSTEP_ADMIN_TOKEN', 's3cret-and-long-enough');
  const words = ['config', '--config', file, '--name', 'flag'];
  const { settings } = await lockstepJson(...words);
  expect(
    Object.fromEntries(settings.map(({ name, value, source }) => [name, [value, source]])),
  ).toMatchObject({
    name: ['flag', '--name'],
    'data-dir': [`${directory}/variable`, 'ETCD_DATA_DIR'],
    'listen-etcd': ['none', `${file}:3: listen-etcd`],
    'listen-admin': ['127.0.0.1:7070', 'default'],
    'redis-password': ['(hidden)', `${file}:4: redis-password`],
    'admin-token': ['(hidden)', 'LOCKSTEP_ADMIN_TOKEN'],
  });
  const { out, err } = await lockstep(...words);
  expect(out).toMatch(/data-dir .*\/variable .* ETCD_DATA_DIR/);
  expect(out + err).not.toContain('s3cret');
});
