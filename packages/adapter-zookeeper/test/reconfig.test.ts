import { describe, expect, test } from 'vitest';
import { planReconfig } from '../src/requests/reconfig-plan.ts';
import { configVersion, memberLines, NO_ENSEMBLE, serversOf } from '../src/state/cluster-config.ts';
import { ErrorCode } from '../src/wire/errors.ts';
import { OpCode } from '../src/wire/opcodes.ts';
import { body } from './frames.ts';
import { ServerWorld } from './server-world.ts';

describe('a reconfig without authentication', () => {
  const errorOf = (change: Parameters<typeof body.reconfig>[0]) =>
    new ServerWorld({ reconfigEnabled: true }).connect().ask(OpCode.Reconfig, body.reconfig(change))
      .error;

  test.each([
    { joining: 'nonsense' },
    { joining: 'server.2=host' },
    { joining: 'server.2=host:2888;2181' },
    { joining: 'server.2=host:2888:3888' },
    { joining: 'server.2=host:2888:2888;2181' },
    { joining: 'server.2=host:2888:3888:watcher;2181' },
    { joining: 'server.2=host:2888:3888;port' },
    { joining: 'server.2=host:2888:99999;2181' },
    { joining: 'server.2=0.0.0.0:2888:3888;2181' },
    { joining: 'server.2=127.0.0.1:2380:3888;2181' },
    { joining: 'server.2=a:1:2;3,server.3=a:1:4;5' },
    { joining: 'server.2=a:2888:3888;b\nserver.9:2181' },
    { joining: 'server.1=127.0.0.1:2380:3888:observer;2181' },
    { leaving: 'one' },
    { leaving: '1' },
    { members: 'server.1=127.0.0.1:2380:3888,tickTime=5' },
  ])('is BadArguments when it is malformed: %j', (change) => {
    expect(errorOf(change)).toBe(ErrorCode.BadArguments);
  });

  test.each([
    { joining: ' server.2 = host:2888:3888:OBSERVER;2181 ' },
    { joining: 'server.9223372036854775807=[::1]:2888:3888;[::]:2181' },
    { leaving: '5, 6' },
    { members: 'server.1=127.0.0.1:2380:3888\nserver.2=host:2888:3888\nversion=1' },
  ])('is NoAuth when it is well formed: %j', (change) => {
    expect(errorOf(change)).toBe(ErrorCode.NoAuth);
  });

  test('is BadVersion for an old version', () => {
    expect(errorOf({ leaving: 'one', version: 1 })).toBe(ErrorCode.BadVersion);
  });
});

test('srvr is answered whatever the whitelist says, and isro in read-only mode', () => {
  const { server } = new ServerWorld({ words: new Set(['ruok']) });
  expect(server.answerWord('srvr')).toContain('Mode: standalone');
  expect(server.answerWord('isro')).toContain('not in the whitelist');
  expect(new ServerWorld({ words: new Set(), readOnlyMode: true }).server.answerWord('isro')).toBe(
    'rw',
  );
});

describe('servers', () => {
  const record = (id: number, name: string, more = {}) => ({
    ...{ id, name, peerAddress: `h${id}:2888`, learner: false, addresses: { zookeeper: 'h:2181' } },
    ...more,
  });
  const stateOf = (...members) => ({ members: () => members, lastMember: members.at(-1).id });
  const three = [record(1, 'n0'), record(2, 'n1'), record(3, 'n2')];

  const plan = (change) =>
    planReconfig(
      { joining: '', leaving: '', members: '', ...change },
      serversOf(stateOf(...three)),
      NO_ENSEMBLE,
      () => 9n,
    )?.map((one) => `${one.kind} ${one.name ?? one.member}`);

  test('have distinct ids, whatever their members are called', () => {
    const stored = { zookeeperServer: 'server.9=h4:2888:3888:participant;0.0.0.0:2181' };
    const state = stateOf(record(1, 'a'), record(2, 'n1'), record(3, 'c'), record(4, 'd', stored));
    // No client address: Curator would drop the three members that have none.
    expect(memberLines(state)).toEqual([
      'server.1=h2:2888:2889:participant',
      'server.2=h1:2888:2889:participant',
      'server.3=h3:2888:2889:participant',
      'server.9=h4:2888:3888:participant',
    ]);
  });

  test('get a higher version whenever one comes or goes', () => {
    const four = [...three, record(4, 'n3')];
    const versions = [three, four, four.slice(1)].map((all) => configVersion(stateOf(...all)));
    expect(versions).toEqual([...new Set(versions)].sort((a, b) => a - b));
  });

  test.each([
    [{ leaving: '2' }, ['remove 3']],
    [{ leaving: '3' }, []],
    [{ leaving: '0', joining: 'server.5=h9:2888:3888;2181' }, ['add n5', 'remove 1']],
    [{ leaving: '0', joining: 'server.5=h1:2888:3888;2181' }, ['remove 1', 'add n5']],
    [{ leaving: '0', joining: 'server.0=h9:2888:3888;2181' }, ['update 1', 'describe 1']],
    [{ joining: 'server.1=0.0.0.0:2888:3888:observer;2181' }, ['demote 2']],
    [
      { members: 'server.0=h1:2888:2889,server.7=h7:2888:3888' },
      ['add n7', 'remove 2', 'remove 3'],
    ],
  ])('change as %j asks', (change, changes) => {
    expect(plan(change)).toEqual(changes);
  });
});
