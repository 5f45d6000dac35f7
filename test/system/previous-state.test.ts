import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { encodeWords, redisExtension } from '@lockstep/adapter-redis';
import { ANONYMOUS, BinaryWriter, type Clock } from '@lockstep/model';
import { createLocalReplica, type LocalReplica } from '@lockstep/replica';
import {
  createStateMachine,
  encodeHello,
  encodeRaiseFeatureLevel,
  FEATURE_LEVEL,
} from '@lockstep/state-machine';
import { expect, it } from 'vitest';
import { Random } from '../chaos/random.ts';
import { previousBuild, type Release, RUN_RELEASES } from '../support/previous-build.ts';

type Table = typeof import('../../packages/adapter-redis/src/commands/command-table.ts');

/** What applies the log in this build. Each release has the same names. */
const CURRENT = {
  redis: { redisExtension },
  replica: { createLocalReplica },
  stateMachine: { createStateMachine, encodeHello, encodeRaiseFeatureLevel },
};
type Build = typeof CURRENT;

/** From `src`, as the release's packages import each other here: a module must exist once. */
async function moduleOf<T>(main: string, path: string): Promise<T> {
  const root = join(main, '../../../..');
  return import(/* @vite-ignore */ pathToFileURL(join(root, 'packages', path)).href) as Promise<T>;
}

const clock: Clock = {
  monotonicMs: () => nowMs,
  wallMs: () => 1_700_000_000_000 + nowMs,
  setTimer: () => ({ cancel() {} }),
};
let nowMs = 0;

/** A member as it is while the cluster still has one of an older release: at its level. */
function open(build: Build, { version, featureLevel }: Release) {
  const checkpoint = { set() {} };
  const bootstrap = {
    clusterId: 1n,
    members: [{ id: 1, name: 'n1', etcdId: 1n, peerAddress: '127.0.0.1:2380' }],
    options: {},
    electionTimeoutMs: 1_000_000_000,
  };
  const extensions = [build.redis.redisExtension];
  const machine = build.stateMachine.createStateMachine({
    extensions,
    image: checkpoint,
    bootstrap,
  });
  const hello = helloOf(build, version, featureLevel, 1);
  const scheduler = { post() {} };
  const ports = { clock, scheduler, hello, incarnation: 1 };
  const member = build.replica.createLocalReplica({ stateMachine: machine, ...ports });
  if (featureLevel > 1) apply(member, build.stateMachine.encodeRaiseFeatureLevel(featureLevel));
  expect(member.state.featureLevel ?? 1).toBe(featureLevel);
  /** Restarts on the same state as a member that knows this build's level. */
  const upgrade = () => {
    const level = FEATURE_LEVEL;
    const restart = { hello: helloOf(build, 'next', level, 2), incarnation: 2 };
    const next = build.replica.createLocalReplica({ stateMachine: machine, ...ports, ...restart });
    apply(next, encodeRaiseFeatureLevel(level));
    return next;
  };
  return Object.assign(member, { upgrade });
}

function helloOf(build: Build, version: string, featureLevel: number, incarnation: number) {
  const record = { member: 1, name: 'n1', dataDirectory: 'test', addresses: {} };
  return build.stateMachine.encodeHello({ ...record, version, featureLevel, incarnation });
}

function apply(member: LocalReplica, command: Uint8Array): void {
  member.submit(command);
  member.step();
}

const CLIENT = { principal: ANONYMOUS, db: 0, client: undefined };
const KEYS = ['a', 'b', 'lock:1'];
const WORDS = (
  'nx xx gt lt ex px exat pxat keepttl get ifeq ifne block token session count match replace db ' +
  'notify-keyspace-events KEA An hz list-compress-depth slowlog-max-len databases 16 0 1 -1 5 100 ' +
  '1.5 x * 9007199254740993 -9007199254740993 -9223372036854775808 1700000001 1700001000000'
).split(' ');
/** Commands of later releases, and some that take the most words. */
const MORE = 'set set get expire pexpireat incrby config|set hget sadd sort increx fcall'.split(
  ' ',
);
const SCRIPTS = [
  "math.randomseed(5) redis.call('set', KEYS[1], math.random(1000000))",
  "redis.call('set', KEYS[1], math.random(1000000))",
  `local reply = redis.pcall(unpack(ARGV))
   if type(reply) == 'table' then reply = reply.err or reply.ok or #reply end
   redis.call('set', KEYS[1], tostring(reply))`,
];
/** Their errors read differently, or there is more in the reply: scripts should not store that. */
const REWORDED = /^(cluster|command|lock (force|info))\b/;

class Commands {
  readonly #random = new Random(1, 'previous state');
  readonly #names: readonly string[];

  constructor({ commandTable }: Table) {
    this.#names = [...commandTable.values()].flatMap(({ name, subcommands }) => [
      name,
      ...[...(subcommands?.keys() ?? [])].map((subcommand) => `${name}|${subcommand}`),
    ]);
  }

  next(): string[] {
    const argv = this.#plain();
    if (this.#random.below(4) > 0) return argv;
    const words = REWORDED.test(argv.join(' ')) ? ['get', 'a'] : argv;
    return ['eval', this.#pick(SCRIPTS), '1', this.#pick(KEYS), ...words];
  }

  #plain(): string[] {
    const name = this.#pick(this.#random.below(3) === 0 ? MORE : this.#names);
    const argv = name.split('|');
    if (this.#random.below(6) > 0) argv.push(this.#pick(KEYS));
    for (let left = this.#random.below(5); left > 0; left--) {
      argv.push(this.#pick(this.#random.below(4) === 0 ? KEYS : WORDS));
    }
    return argv;
  }

  #pick(list: readonly string[]): string {
    return list[this.#random.below(list.length)] ?? '';
  }
}

for (const release of RUN_RELEASES) {
  const previous = previousBuild(release);
  if (previous.missing !== undefined) console.log(`skipped: ${previous.missing}`);
  const previousModule = <T>(path: string) => moduleOf<T>(previous.main ?? '', path);

  it.skipIf(previous.missing !== undefined)(
    `random Redis commands leave the state that they left in ${release.version}`,
    async () => {
      const table = await previousModule<Table>(
        `adapter-redis/dist/${release.featureLevel < 3 ? '' : 'commands/'}command-table.js`,
      );
      const before = open(
        {
          redis: await previousModule('adapter-redis/dist/index.js'),
          replica: await previousModule('replica/dist/index.js'),
          stateMachine: await previousModule('state-machine/dist/index.js'),
        },
        release,
      );
      const build = CURRENT;
      const after = open(build, release);
      const commands = new Commands(table);
      for (let applied = 0; applied < 10_000;) {
        const argv = commands.next();
        const spec = table.resolveCommand(argv, release.featureLevel);
        // An adapter of that release would not have let it into the log.
        if ('kind' in spec || spec.run === undefined) continue;
        nowMs += 50;
        for (const member of [before, after]) {
          member.submit(encodeWords(new BinaryWriter(256), CLIENT, argv));
          member.step();
        }
        expect(after.state.stateHash(), argv.join(' ')).toBe(before.state.stateHash());
        applied++;
      }
      expect(after.upgrade().state.featureLevel).toBe(FEATURE_LEVEL);
    },
  );
}
