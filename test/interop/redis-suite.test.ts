// @module-tag search

import { spawn } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { text as readText } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { Cluster } from '../support/cluster.ts';
import { freePort } from '../support/ports.ts';
import { isLong } from '../support/rounds.ts';
import { TOOLS } from '../support/tools.ts';

/**
 * The tests that Redis 7.0 itself has, from Debian's source package, against a member: those that
 * Redis runs against a server that it did not start. Minutes long, so part of the long run.
 */

const SUITE = join(TOOLS, 'redis-suite');
/** Tests that are left out, by name, under the reason. */
const SKIPPED = fileURLToPath(new URL('./redis/suite-skipped.txt', import.meta.url));
const WITHIN_S = 300;

/** Left out whole: bitops, geo, hyperloglog, stream-cgroups (no such commands), dump,
 * cluster, maxmemory, aofrw, shutdown and the like (they need a server of their own). */
const UNITS = [
  ...['type/string', 'type/incr', 'type/list', 'type/set', 'type/zset', 'type/hash', 'type/stream'],
  ...['keyspace', 'expire', 'scan', 'sort', 'multi', 'quit', 'protocol', 'other'],
  ...['scripting', 'functions', 'pubsub', 'tracking', 'introspection', 'introspection-2'],
  ...['slowlog', 'latency-monitor', 'info-command', 'bitfield'],
];

/** What they look at is inside of Redis: memory layouts, files, replicas. */
const TAGS = '-needs:debug -needs:repl -needs:save -needs:reset -slow -large-memory';

describe.runIf(isLong && (existsSync(SUITE) || process.env.CI !== undefined))(
  "Redis' own tests",
  () => {
    // They write ten thousands of keys one after another: not to a disk.
    let data: string;
    let cluster: Cluster;
    let passed = 0;

    beforeAll(async () => {
      data = mkdtempSync('/dev/shm/lockstep-redis-suite-');
      cluster = await Cluster.start(1, [], { dataDirectory: () => data });
    });

    afterAll(async () => {
      console.log(`${passed} tests of Redis passed`);
      await cluster.stop();
      rmSync(data, { recursive: true, force: true });
    });

    it.each(UNITS)(
      '%s',
      async (unit) => {
        const port = String(cluster.members[0]!.ports.redis);
        const words = ['tests/test_helper.tcl', '--single', `unit/${unit}`, '--clients', '1'];
        const server = ['--host', '127.0.0.1', '--port', port, '--timeout', String(WITHIN_S)];
        const how = ['--durable', '--ignore-encoding', '--ignore-digest', '--tags', TAGS];
        // Its own server listens 32 below this; left alone, on a port that other tests claim.
        const own = ['--baseport', String((await freePort()) + 32)];
        const args = [...words, ...server, ...own, ...how, '--skipfile', SKIPPED];
        const run = spawn('tclsh', args, {
          cwd: SUITE,
          detached: true,
          stdio: ['ignore', 'pipe', 'inherit'],
        });
        // After a time-out, its clients would go on, and flush the next unit's keys.
        onTestFinished(() => {
          if (!run.stdout.readableEnded) process.kill(-run.pid!, 'SIGKILL');
        });
        const stdout = await readText(run.stdout);
        // biome-ignore lint/suspicious/noControlCharactersInRegex: colours of a terminal
        const text = stdout.replace(/\x1b\[[\d;]*m/g, '');
        const count = text.match(/^\[ok\]: /gm)?.length ?? 0;
        passed += count;
        const failures = text.match(/^\[(err|exception|timeout)\]: [\s\S]*?(?=^\[)/gm) ?? [];
        expect(failures).toEqual([]);
        expect(text).toContain('All tests passed without errors!');
      },
      (WITHIN_S + 30) * 1000,
    );
  },
);
