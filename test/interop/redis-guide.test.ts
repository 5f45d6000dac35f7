// @module-tag manual

import { execFile } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { DatabaseSync } from 'node:sqlite';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { Redis, type RedisOptions } from 'ioredis';
import Redlock from 'redlock';
import { describe, expect, it, onTestFinished } from 'vitest';
import { interopAddresses, interopPorts, useOneMember } from '../support/interop-cluster.ts';
import { readManual } from '../support/manual.ts';
import { spawnTied } from '../support/processes.ts';
import { isLong } from '../support/rounds.ts';
import { testsWith } from '../support/tools.ts';
import { PROGRAMS, REDISSON, shedLock, type TokenProgram } from './redis/guide/programs.ts';
import { blocksIn, SNIPPETS, snippet } from './redis/guide/snippets.ts';
import { PYTHON } from './redis/lock-client.ts';
import { startReference } from './redis-targets.ts';

/** Runs the snippets of docs/guides/from-redis-locks.md, as they are written there. */

useOneMember();

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const PORT = Number((await interopAddresses('redis'))[0]!.split(':').at(-1));
const run = promisify(execFile);
const isInstalled = (file: string) => existsSync(file) || process.env.CI !== undefined;
const isTested = (each: TokenProgram) => (isLong || !each.isLong) && isInstalled(each.installed);

function connect(port = PORT, options: Pick<RedisOptions, 'keyPrefix'> = {}): Redis {
  const client = new Redis(port, '127.0.0.1', options);
  onTestFinished(() => client.disconnect());
  return client;
}

/** Runs JavaScript with the given variables. */
const evaluate = (code: string, variables: Record<string, unknown> = {}) =>
  new Function(...Object.keys(variables), `return (async () => {\n${code}\n})()`)(
    ...Object.values(variables),
  );

it('every snippet has a test', () => {
  const titles = [...PROGRAMS, REDISSON].map(({ title }) => title);
  const others = ['Redlock with several servers', 'GUARD with ioredis', 'GUARD with redis-py'];
  expect(new Set(SNIPPETS.keys())).toEqual(new Set([...titles, ...others]));
  expect(blocksIn('sh')).toHaveLength(2);
});

describe('getting the token', () => {
  async function start(program: TokenProgram, name = `guide-${program.library.replace(' ', '')}`) {
    const redis = connect();
    if (snippet(program.title).includes(':fence')) {
      await redis.call('CONFIG', 'SET', 'fence-key-suffix', ':fence');
      onTestFinished(async () => void (await redis.call('CONFIG', 'SET', 'fence-key-suffix', '')));
    }
    const directory = mkdtempSync(join(tmpdir(), 'guide-'));
    const [file, ...args] = program.command(snippet(program.title), directory);
    const env = { ...process.env, PORT: String(PORT), NAME: name };
    const child = spawnTied(file, args, { env, cwd: join(ROOT, 'test') });
    onTestFinished(() => {
      child.stdin!.end();
      child.kill('SIGKILL');
      rmSync(directory, { recursive: true });
    });
    let errors = '';
    child.stderr!.on('data', (bytes) => {
      errors += bytes;
    });
    const lines = createInterface({ input: child.stdout! })[Symbol.asyncIterator]();
    const ask = async (): Promise<string> => {
      child.stdin!.write('\n');
      for (let line = await lines.next(); !line.done; line = await lines.next()) {
        if (/^(token|lost)/.test(line.value)) return line.value;
        errors += line.value;
      }
      throw new Error(`${program.library} ended: ${errors}`);
    };
    return { redis, ask, key: program.key.replace('NAME', name) };
  }

  /** What a paused holder finds when it resumes: its lock has expired and has a new holder. */
  async function takeOver(redis: Redis, key: string): Promise<void> {
    const isSortedSet = (await redis.type(key)) === 'zset';
    await redis.del(key);
    if (isSortedSet) await redis.zadd(key, Date.now() + 600_000, 'successor');
    else await redis.set(key, 'successor');
    await redis.pexpire(key, 600_000);
  }

  const tested = PROGRAMS.filter(isTested).map((each) => [each.library, each] as const);
  it.each(tested)("%s: its own token, and never its successor's", async (_, program) => {
    const { redis, ask, key } = await start(program);
    expect(await ask()).toBe(`token ${Number(await redis.call('FENCE', key))}`);
    await takeOver(redis, key);
    expect(await ask()).toMatch(/^lost/);
  });

  it.runIf(isTested(shedLock(false)))("ShedLock without safeUpdate: the successor's", async () => {
    const { redis, ask, key } = await start(shedLock(false), 'guide-unsafe');
    await ask();
    await takeOver(redis, key);
    const successor = await redis.call('FENCE', key);
    expect(await ask()).toBe(`token ${successor}`);
  });

  it.runIf(isTested(REDISSON))('Redisson: rising tokens from a counter of its own', async () => {
    const { redis, ask, key } = await start(REDISSON);
    const counter = `redisson_lock_token:{${key}}`;
    const tokenOf = async () => Number((await ask()).replace('token ', ''));
    const first = await tokenOf();
    // A restore can lose the counter.
    await redis.del(key, counter);
    const second = await tokenOf();
    expect(second).toBeGreaterThan(first);
    expect(await redis.get(counter)).toBe(String(second));
  });
});

describe('Redlock with several servers', () => {
  type Server = Pick<Redis, 'call'>;
  const LEASE_MS = 60_000;

  async function setUp(key: string) {
    const ports = (await interopPorts()).redlock;
    const servers = ports.map((port) => connect(port));
    const rule = await evaluate(`${snippet('Redlock with several servers')}\nreturn redlockToken`);
    return {
      servers,
      tokenOf: (owner: string, via: Server[] = servers): Promise<number> => rule(via, key, owner),
      acquire: async () =>
        (await new Redlock(servers as never[], { retryCount: 0 }).lock(key, LEASE_MS)).value!,
      vote: async (at: number, owner: string) =>
        Number(await servers[at]!.call('SET', key, owner, 'NX', 'PX', LEASE_MS, 'FENCE')),
      expire: (...at: number[]) => Promise.all(at.map((i) => servers[i]!.del(key))),
      votesOf: async (owner: string) => {
        const votes = await Promise.all(servers.map((each) => each.call('FENCE', key, owner)));
        return votes.filter((token) => token !== null) as number[];
      },
    };
  }

  it('a delayed vote outranks the holder by the highest token, but not by the rule', async () => {
    const { tokenOf, acquire, vote, expire, votesOf } = await setUp('guide:late');
    await vote(2, 'third');
    const former = await acquire();
    const formerToken = await tokenOf(former);
    await expire(0, 1);
    const holder = await acquire();
    await expire(2);
    await vote(2, former);
    expect(Math.max(...(await votesOf(former)))).toBeGreaterThan(
      Math.max(...(await votesOf(holder))),
    );
    await expect(tokenOf(former)).rejects.toThrow('the lock is lost');
    expect(await tokenOf(holder)).toBeGreaterThan(formerToken);
  });

  it('an early vote ranks the holder last by the lowest token, but not by the rule', async () => {
    const { tokenOf, acquire, vote, expire, votesOf } = await setUp('guide:early');
    await vote(2, 'holder');
    const former = await acquire();
    const [lowest, formerToken] = [Math.min(...(await votesOf(former))), await tokenOf(former)];
    await expire(0, 1);
    await vote(0, 'holder');
    expect(Math.min(...(await votesOf('holder')))).toBeLessThan(lowest);
    expect(await tokenOf('holder')).toBeGreaterThan(formerToken);
  });

  it('one round can see a majority that never existed; the second round does not', async () => {
    const { servers, tokenOf, acquire, vote, expire } = await setUp('guide:paused');
    await vote(2, 'third');
    const former = await acquire();
    let holderToken = 0;
    const answers: unknown[] = [];
    let previous: Promise<unknown> = Promise.resolve();
    // The requests arrive one by one. The lock changes hands after the first.
    const slow = servers.map((server) => ({
      call(command: string, ...args: string[]) {
        previous = previous.then(async () => {
          if (answers.length === 1) {
            await expire(0, 1);
            holderToken = await tokenOf(await acquire());
            await expire(2);
            await vote(2, former);
          }
          answers.push(await server.call(command, ...args));
          return answers.at(-1);
        });
        return previous;
      },
    }));
    await expect(tokenOf(former, slow as never)).rejects.toThrow('the lock is lost');
    const firstRound = answers.slice(0, 3).filter((token) => token !== null) as number[];
    expect(firstRound).toHaveLength(2);
    expect(Math.max(...firstRound)).toBeGreaterThan(holderToken);
  });

  it('gives a token when one server fails', async () => {
    const { servers, tokenOf, acquire, votesOf } = await setUp('guide:down');
    const owner = await acquire();
    const down = { call: () => Promise.reject(new Error('down')) };
    const token = await tokenOf(owner, [servers[0]!, servers[1]!, down]);
    expect(token).toBe(Math.max(...(await votesOf(owner)).slice(0, 2)));
  });
});

describe('checking the token', () => {
  it.each(blocksIn('console').map((text, i) => [i + 1, text]))('transcript %i', async (_, text) => {
    const redis = connect();
    onTestFinished(async () => {
      await redis.del('report', 'report:state');
      await redis.call('LOCK', 'DELAY', 'report', 0);
    });
    // 42 stands for the first token that the server returns.
    let token: string | undefined;
    for (const [, command, expected] of text.matchAll(/^> (.*)\n(.*)$/gm)) {
      const [name, ...args] = command!.replace('42', token ?? '').split(' ');
      const reply = await redis.call(name!, ...args).then(
        (value) => String(value ?? '(nil)'),
        (error) => `(error) ${error.message}`,
      );
      if (expected === '42' && /^\d+$/.test(reply)) token ??= reply;
      expect(reply, command).toBe(expected!.replace('42', token ?? 'a token'));
    }
  });

  it('ioredis: GUARD writes the prefixed key, and FENCE needs the prefix', async () => {
    const redis = connect(PORT, { keyPrefix: 'guide:' });
    const token = await redis.call('SET', 'job', 'me', 'NX', 'PX', 60_000, 'FENCE');
    expect(await redis.call('FENCE', 'job', 'me')).toBeNull();
    const write = () => evaluate(snippet('GUARD with ioredis'), { redis, name: 'job', token });
    await write();
    expect(await redis.getdel('report:state')).toBe('done');
    await redis.del('job');
    await expect(write()).rejects.toThrow('FENCED');
  });

  it.runIf(isInstalled(PYTHON))(
    'redis-py: the two traps, and GUARD after a reconnect',
    async () => {
      const program = `import redis
# RESP2: in RESP3, the push that reports the lost lock already makes redis-py reconnect.
r, admin = (redis.Redis("127.0.0.1", ${PORT}, protocol=2) for _ in range(2))
name = "guide:python"
print("SET FENCE:", r.execute_command("SET", name, "me", "NX", "PX", 60000, "FENCE"), r.get(name))
token = r.execute_command("FENCE", name, "me")
def guarded():
${snippet('GUARD with redis-py').replace(/^/gm, '    ')}
def attempt(title, write):
    try:
        write()
        print(title, admin.getdel("report:state"))
    except redis.ResponseError as error:
        print(title, str(error).split()[0])
attempt("GUARD while held:", guarded)
connection = r.client_id()
r.execute_command("CLIENT", "FENCE", name, token)
admin.delete(name)
attempt("CLIENT FENCE:", lambda: r.set("report:state", "late"))
admin.client_kill_filter(_id=connection)
attempt("CLIENT FENCE after a reconnect:", lambda: r.set("report:state", "late"))
attempt("GUARD after a reconnect:", guarded)`;
      expect((await run(PYTHON, ['-c', program])).stdout.trim().split('\n')).toEqual([
        "SET FENCE: False b'me'",
        "GUARD while held: b'done'",
        'CLIENT FENCE: FENCED',
        "CLIENT FENCE after a reconnect: b'late'",
        'GUARD after a reconnect: FENCED',
      ]);
    },
  );

  it('SQL: the previous holder cannot write after the new one has read', () => {
    const page = readManual('docs/guides/fencing.md');
    const statements = page.slice(page.indexOf('## One row')).match(/^(ALTER|UPDATE) .*;/gm);
    const [once, beforeRead, write] = statements as [string, string, string];
    const database = new DatabaseSync(':memory:');
    onTestFinished(() => database.close());
    database.exec(`CREATE TABLE stock (id, books); INSERT INTO stock VALUES (7, 0); ${once}`);
    const writeAs = (token: number) =>
      database.prepare(write).run({ ':id': 7, ':token': token, ':books': token }).changes;
    expect(writeAs(9)).toBe(1);
    expect(database.prepare(beforeRead).run({ ':id': 7, ':token': 10 }).changes).toBe(1);
    expect([writeAs(9), writeAs(10)]).toEqual([0, 1]);
  });
});

describe('commands', () => {
  const [example] = blocksIn('sh') as [string];
  const page = readFileSync(join(ROOT, 'docs/operations/redis-cut-over.md'), 'utf8');
  const [importing] = /^lockstep import (?!.*--cut-over).*$/m.exec(page)!;

  it.runIf(isLong)('the example', async () => {
    const { stdout } = await run('sh', ['-c', example], { cwd: ROOT });
    expect(stdout).toContain('is refused');
  });

  it.runIf(testsWith('redis-server'))('the import', async () => {
    const old = await startReference();
    onTestFinished(() => old.close());
    await connect(old.port).mset('report:imported', 'yes', 'guide:left', 'yes');
    const [, ...words] = importing.replace('old-redis:6379', `127.0.0.1:${old.port}`).split(' ');
    const args = [...words.map((word) => word.replaceAll("'", '')), '--redis', `127.0.0.1:${PORT}`];
    await run(process.execPath, [join(ROOT, 'apps/lockstep/bin/lockstep.js'), ...args]);
    expect(await connect().mget('report:imported', 'guide:left')).toEqual(['yes', null]);
  });
});
