// @module-tag release

// Level 3 is frozen: on a bridged lock, this build applies each entry exactly as 0.3.0 does.
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, it } from 'vitest';
import { createStateMachine, type StateMachine } from '../../packages/state-machine/src/index.ts';
import { type BridgedMember, bridgedMember } from '../support/bridged-member.ts';
import { previousBuild, RELEASES } from '../support/previous-build.ts';

const { main } = previousBuild(RELEASES.find(({ featureLevel }) => featureLevel === 3));
const STEPS = 1500;
const IGNORED = { wanted: () => false, transaction() {}, result() {}, renewed() {} };

const load = (name: string) =>
  import(pathToFileURL(join(main!, `../../../../packages/${name}/dist/index.js`)).href);

/** `OWNER` stands for one of a few owners. Each script stores what it has read. */
const COMMANDS = [
  ...Array(6).fill('SET job OWNER NX PX 2500'),
  ...Array(4).fill('DEL job'),
  'SET job OWNER XX PX 2500',
  'SET job OWNER IFEQ a',
  'MSETEX 1 job OWNER NX PX 900',
  'GUARD HIGH r 1 SET job OWNER NX PX 900',
  'LOCK FORCE job',
  'LOCK FORCE job DELAY 1500',
  'LOCK DELAY job 700',
  'INCR job',
  'GETSET job OWNER',
  'COPY seen job',
  'HSET job OWNER 1',
  'ZADD job 1 OWNER 1 __write__',
  'ZADD semaphore:job 1 OWNER',
  'PEXPIRE job 900',
  "EVAL redis.call('incr','n');return(redis.call('setnx','job',ARGV[1])) 0 OWNER",
  "EVAL return(redis.call('incr',KEYS[1])) 1 redisson_lock_token:{job}",
  ...[
    "'get','job'",
    "'type','job'",
    "'pttl','job'",
    "'hget','job','mode'",
    "'getrange','job',0,1",
  ].map((read) => `EVAL redis.call('set','seen',cjson.encode(redis.pcall(${read}))) 1 job OWNER`),
];

async function step(member: BridgedMember, session: string, below: (bound: number) => number) {
  const kind = below(20);
  const consulWrites = [`acquire=${session}`, `release=${session}`, `release=${session}`, 'cas=0'];
  if (kind < 10) {
    const words = COMMANDS[below(COMMANDS.length)].replaceAll('OWNER', 'abc'[below(3)]).split(' ');
    await member.redis(...words);
  } else if (kind < 13) await member.consul(`PUT kv/job/.lock?${consulWrites[below(4)]}`);
  else if (kind < 18) member.pass(100 * below(12));
  else if (kind === 18) await member.contenders.etcd(2000);
  else if (below(4) === 0 && (await member.remove()) === 'done') await member.add();
  else await member.add();
}

it.runIf(main !== undefined)(
  'applies claims, turns, delays and removals as 0.3.0 does',
  async () => {
    const released = await load('state-machine');
    const extensions = [];
    for (const name of ['etcd', 'zookeeper', 'redis', 'consul']) {
      extensions.push((await load(`adapter-${name}`))[`${name}Extension`]);
    }
    let old: StateMachine;
    const member = await bridgedMember(3, 'job', (options) => {
      old = released.createStateMachine({ ...options, extensions, image: { set() {} } });
      const machine = createStateMachine(options);
      const begin = machine.begin.bind(machine);
      machine.begin = (index, term, entry, sink) => {
        old.begin(index, term, entry, IGNORED);
        while (old.next());
        begin(index, term, entry, sink);
      };
      return machine;
    });
    const session = await member.session();
    let seed = 1;
    const below = (bound: number): number => {
      seed = (seed * 48_271) % 2_147_483_647;
      return seed % bound;
    };
    for (let at = 0; at < STEPS; at++) {
      await step(member, session, below);
      expect(member.state.stateHash(), `step ${at}`).toBe(old.stateHash());
    }
  },
);
