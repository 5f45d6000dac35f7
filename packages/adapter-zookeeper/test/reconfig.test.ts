import { describe, expect, test } from 'vitest';
import { ErrorCode } from '../src/wire/errors.ts';
import { OpCode } from '../src/wire/opcodes.ts';
import { DoorWorld } from './door-world.ts';
import { body } from './frames.ts';

describe('a reconfig without authentication', () => {
  const errorOf = (change: Parameters<typeof body.reconfig>[0]) =>
    new DoorWorld({ reconfigEnabled: true }).connect().ask(OpCode.Reconfig, body.reconfig(change))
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
  const { door } = new DoorWorld({ words: new Set(['ruok']) });
  expect(door.answerWord('srvr')).toContain('Mode: standalone');
  expect(door.answerWord('isro')).toContain('not in the whitelist');
  expect(new DoorWorld({ words: new Set(), readOnlyMode: true }).door.answerWord('isro')).toBe(
    'rw',
  );
});
