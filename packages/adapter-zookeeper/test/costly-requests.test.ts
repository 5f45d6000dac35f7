import { encodeRaiseFeatureLevel } from '@lockstep/state-machine';
import { expect, test, vi } from 'vitest';
import { permits } from '../src/state/acl.ts';
import { ErrorCode } from '../src/wire/errors.ts';
import { OpCode, Permission } from '../src/wire/opcodes.ts';
import { body } from './frames.ts';
import { ServerWorld } from './server-world.ts';

const times = <T>(length: number, make: (i: number) => T) =>
  Array.from({ length }, (_, i) => make(i));

test('a long ACL is gone through once for the same identities and permission', () => {
  const acl = times(10, (i) => ({ perms: Permission.Read, scheme: 'ip', id: `10.0.0.${i}` }));
  const looked = vi.fn(() => Permission.Read);
  Object.defineProperty(acl[0], 'perms', { get: looked });
  const reader = [{ scheme: 'ip', id: '10.0.0.9' }];
  expect(times(2, () => permits(acl, Permission.Read, { identities: reader }))).toEqual([
    true,
    true,
  ]);
  expect(looked).toHaveBeenCalledOnce();
  expect(permits(acl, Permission.Write, { identities: reader })).toBe(false);
  expect(permits(acl.slice(0, 9), Permission.Read, { identities: reader })).toBe(false);
  expect(permits(acl, Permission.Read, { identities: [{ scheme: 'ip', id: '10.0.1.9' }] })).toBe(
    false,
  );
});

test('`auth` does not make a huge command of a small request', () => {
  const client = new ServerWorld().connect();
  client.ask(OpCode.Auth, body.auth('digest', `${'u'.repeat(15_000)}:secret`));
  const auth = (entries: number) => times(entries, (perms) => ({ perms, scheme: 'auth', id: '' }));
  const create = (entries: number) => body.create('/n', '', 2, auth(entries));
  const multi = (count: number) =>
    body.multi(...times(count, () => [OpCode.Create, create(4)] as const));
  expect(client.ask(OpCode.Create, create(4)).error).toBe(ErrorCode.Ok);
  expect(client.ask(OpCode.Create, create(5)).error).toBe(ErrorCode.InvalidAcl);
  expect(client.ask(OpCode.Multi, multi(5)).error).toBe(ErrorCode.Ok);
  expect(client.ask(OpCode.Multi, multi(100)).error).toBe(ErrorCode.Marshalling);
});

test('each new quota of a multi pays for looking at the operations before it', () => {
  const world = new ServerWorld({}, { 'transaction-steps': 10_000 });
  world.replica.submit(encodeRaiseFeatureLevel(2));
  const client = world.connect();
  const quotas = (count: number) => {
    const places = times(count, (i) => `/zookeeper/quota/${count}-${i}`);
    const paths = places.flatMap((place) => [place, `${place}/zookeeper_stats`]);
    return body.multi(...paths.map((path) => [OpCode.Create, body.create(path)] as const));
  };
  expect(client.ask(OpCode.Multi, quotas(20)).error).toBe(ErrorCode.Ok);
  expect(client.ask(OpCode.Multi, quotas(200)).error).toBe(ErrorCode.ApiError);
});
