// @module-tag release

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { useOneMember } from '../support/interop-cluster.ts';
import { TOOLS } from '../support/tools.ts';
import { testsWithFile } from './consul/servers.ts';
import { expectPayloadsToGo } from './redis/payloads.ts';
import { isAlike, pipeline, replyOf, transcript } from './redis/transcript.ts';
import { type RedisTarget, startOurs, startReference } from './redis-targets.ts';

/**
 * The same commands against the newest Redis and Valkey and against us. Where these have changed a
 * reply since Redis 7.0 ours may be that of 7.0; what 7.0 does not have they judge alone.
 */

useOneMember();

const SERVERS = [
  { name: 'redis-8.8.0', program: 'redis-server', lacks: ['delete-if-equal.txt'] },
  {
    name: 'valkey-9.1.0',
    program: 'valkey-server',
    lacks: ['comparisons.txt', 'bounded-increment.txt'],
  },
];

const OLDER = new URL('./redis/commands/', import.meta.url);
const NEWER = new URL('./redis/newer-commands/', import.meta.url);

/** Replies that differ for a reason; with a program, only from its replies. */
const DIFFERENT: readonly (readonly [pattern: RegExp, why: string, server?: string])[] = [
  [/^(t> )?HELLO( 2| 3)?$/, 'version and connection id'],
  [/^WAIT(AOF 0)? 0 0$/, 'a majority has it already, and has synced it'],
  [/^SET .* IF(EQ|NE) \w [NX]X$/, 'refused in either order, as by Valkey', 'redis-server'],
  [/^SET .* IFEQ \w IFEQ \w$/, 'the last one counts, as in Redis', 'valkey-server'],
  [/^MSETEX (?!1 )\S+ a 1( b)?$/, 'refused with the text of Redis', 'valkey-server'],
];

const SHOWN_MAX = 160;

/** The reply in an entry of a transcript, on one line. */
const shown = (entry: string) => JSON.stringify(replyOf(entry).slice(0, -2).slice(0, SHOWN_MAX));

for (const { name, program, lacks } of SERVERS) {
  const path = join(TOOLS, name, 'bin', program);
  describe.runIf(testsWithFile(path))(`raw replies are those of ${name}`, () => {
    let newest: RedisTarget;
    let older: RedisTarget;
    let ours: RedisTarget[] = [];
    const tally = { commands: 0, differences: 0 };
    /** What differed, under its reason. */
    const listed = new Map<string, Set<string>>();

    beforeAll(async () => {
      [newest, older] = await Promise.all([startReference(path), startReference()]);
      ours = await startOurs();
    });

    afterAll(async () => {
      const lines = [...listed].flatMap(([why, differences]) => [`## ${why}`, ...differences]);
      const head = `${name}: ${tally.commands} commands, ${tally.differences} differences`;
      console.log([head, ...lines].join('\n'));
      await Promise.all([newest, older, ...ours].map((target) => target?.close()));
    });

    function reasonFor(command: string): string | undefined {
      return DIFFERENT.find(
        ([pattern, , only = program]) => only === program && pattern.test(command),
      )?.[1];
    }

    /** Differences without a reason. `arbiter`: a server whose reply is as good. */
    async function unexplained(script: URL, protocol: 2 | 3, arbiter?: RedisTarget) {
      const lines = readFileSync(script, 'utf8').split('\n').slice(0, -1);
      const [expected, actual, former] = await Promise.all([
        transcript(newest, lines, protocol),
        transcript(ours[0]!, lines, protocol),
        arbiter && transcript(arbiter, lines, protocol),
      ]);
      tally.commands += actual.length;
      return actual.flatMap((entry, i) => {
        if (isAlike(expected[i]!, entry)) return [];
        const [command = ''] = entry.split('\n');
        const difference = `${command}\n  theirs ${shown(expected[i]!)}\n  ours   ${shown(entry)}`;
        const why = former?.[i] === entry ? 'as in Redis 7.0' : reasonFor(command);
        if (why === undefined) return [difference];
        tally.differences++;
        listed.set(why, (listed.get(why) ?? new Set<string>()).add(difference));
        return [];
      });
    }

    describe.each([2, 3] as const)('in RESP%i', (protocol) => {
      it.each(readdirSync(OLDER))('or of Redis 7.0 for the commands of %s', async (file) => {
        expect(await unexplained(new URL(file, OLDER), protocol, older)).toEqual([]);
      });

      const known = readdirSync(NEWER).filter((file) => !lacks.includes(file));
      it.each(known)('for the commands of %s', async (file) => {
        expect(await unexplained(new URL(file, NEWER), protocol)).toEqual([]);
      });
    });

    it('for what the other has dumped', async () => {
      await pipeline(newest, [['CONFIG', 'SET', 'sanitize-dump-payload', 'yes']]);
      await expectPayloadsToGo(newest, ours[0]!);
      await expectPayloadsToGo(ours[0]!, newest);
    });

    it.runIf(program === 'redis-server')('for digests of every length to 2,100', async () => {
      const commands = [['DEL', 'k']];
      for (let i = 0; i < 2100; i++) {
        commands.push(['APPEND', 'k', String.fromCharCode((i * 37) % 251)], ['DIGEST', 'k']);
      }
      const [expected, actual] = await Promise.all([
        pipeline(newest, commands),
        pipeline(ours[0]!, commands),
      ]);
      expect(actual.slice(1)).toEqual(expected.slice(1));
    });
  });
}
