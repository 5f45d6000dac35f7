import { BinaryReader } from '@lockstep/model';
import { describe, expect, test } from 'vitest';
import { type AuthenticationOptions, identitiesOfSasl } from '../src/local/authentication.ts';
import { encodeIdentities, permits, readIdentities } from '../src/state/acl.ts';
import { ErrorCode } from '../src/wire/errors.ts';
import { OpCode, Xid } from '../src/wire/opcodes.ts';
import { body } from './frames.ts';
import { answerChallenge } from './sasl-client.ts';
import { type Client, ServerWorld } from './server-world.ts';

const saslUsers = new Map([
  ['bob', 'secret'],
  ['root', 'more secret'],
]);

function connect(authentication: AuthenticationOptions): Client {
  return new ServerWorld({ authentication }).connect();
}

const token = (client: Client, bytes: Uint8Array) =>
  client.ask(OpCode.Sasl, (frames) => frames.buffer(bytes));

/** The whole exchange; the last answer's error and text. */
function logIn(client: Client, user: string, password: string) {
  const challenge = token(client, new Uint8Array(0)).body.buffer() ?? new Uint8Array(0);
  const { response, proof } = answerChallenge(challenge, user, password);
  const { error, body: rest } = token(client, response);
  return { error, isProven: Buffer.from(rest.buffer() ?? []).toString() === proof };
}

const row = (perms: number, scheme: string, id: string) => ({ perms, scheme, id });

describe('SASL DIGEST-MD5', () => {
  test('a client that proves its password may use what is its own', () => {
    const client = connect({ saslUsers });
    const mine = body.create('/mine', 'x', 0, [row(31, 'sasl', 'bob')]);
    expect(client.ask(OpCode.Create, mine).error).toBe(0);
    expect(client.ask(OpCode.GetData, body.read('/mine')).error).toBe(ErrorCode.NoAuth);
    expect(logIn(client, 'bob', 'secret')).toEqual({ error: 0, isProven: true });
    expect(client.ask(OpCode.GetData, body.read('/mine')).error).toBe(0);
  });

  test('the configured super user passes every check', () => {
    const client = connect({ saslUsers, saslSuperUser: 'root' });
    client.ask(OpCode.Create, body.create('/theirs', 'x', 0, [row(31, 'sasl', 'bob')]));
    logIn(client, 'root', 'more secret');
    expect(client.ask(OpCode.GetData, body.read('/theirs')).error).toBe(0);
  });

  test.each([
    ['a wrong password', 'bob', 'wrong'],
    ['an unknown user', 'eve', 'secret'],
  ])('%s is answered with AuthFailed, and the connection ends', (_name, user, password) => {
    const client = connect({ saslUsers });
    expect(logIn(client, user, password)).toEqual({ error: ErrorCode.AuthFailed, isProven: false });
    expect(client.closed).toBe('end');
  });

  test('an answer longer than one may be proves nothing', () => {
    const client = connect({ saslUsers });
    const challenge = token(client, new Uint8Array(0)).body.buffer() ?? new Uint8Array(0);
    const { response } = answerChallenge(challenge, 'bob', 'secret');
    const longer = Buffer.concat([response, Buffer.from(`,more=${'x'.repeat(4096)}`)]);
    expect(token(client, longer).error).toBe(ErrorCode.AuthFailed);
  });

  test('without users a token is answered with none, as by a server without SASL', () => {
    expect(token(connect({}), Buffer.from('hello')).body.buffer()).toBeNull();
  });
});

describe('the SASL user super', () => {
  test('matches every sasl entry, and no other entry', () => {
    const reads = (scheme: string) =>
      permits([row(1, scheme, 'bob')], 1, {
        identities: readIdentities(
          new BinaryReader(encodeIdentities(identitiesOfSasl('super', {}))),
        ),
      });
    expect([reads('sasl'), reads('digest')]).toEqual([true, false]);
  });
});

test('a member says why a SASL login fails without a JAAS file', () => {
  const failures: string[] = [];
  token(connect({ onFailure: (text) => failures.push(text) }), new Uint8Array(0));
  expect(failures).toEqual([expect.stringMatching(/no SASL users.*--zookeeper-jaas-file/)]);
});

test('auth in an ACL does not stand for the super user', () => {
  const client = connect({ everybodyIsSuper: true });
  const create = body.create('/mine', 'x', 0, [row(31, 'auth', '')]);
  expect(client.ask(OpCode.Create, create).error).toBe(ErrorCode.InvalidAcl);
});

describe('connections that must say who they are', () => {
  test('are served once they have an identity of the wanted scheme', () => {
    const client = connect({ requiredSchemes: ['digest'] });
    client.send(OpCode.Auth, body.auth('digest', 'bob:pw'), Xid.Auth);
    client.take();
    expect(client.ask(OpCode.Exists, body.read('/')).error).toBe(0);
  });

  test('and are turned away before', () => {
    const client = connect({ requiredSchemes: ['digest'] });
    const { error } = client.ask(OpCode.Exists, body.read('/'));
    expect(error).toBe(ErrorCode.SessionClosedRequiresAuth);
    expect(client.closed).toBe('end');
  });
});
