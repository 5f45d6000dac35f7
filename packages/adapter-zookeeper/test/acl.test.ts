import { BinaryReader } from '@lockstep/model';
import { describe, expect, test } from 'vitest';
import { authenticate } from '../src/local/authentication.ts';
import {
  type AclEntry,
  encodeIdentities,
  type Identity,
  maskDigests,
  OPEN_ACL,
  permits,
  readIdentities,
  resolveAcl,
} from '../src/state/acl.ts';
import { isInSubnet } from '../src/wire/addresses.ts';
import { Permission } from '../src/wire/opcodes.ts';

const ip = { scheme: 'ip', id: '127.0.0.1' };
const bob = { scheme: 'digest', id: 'bob:2/pYcOCd7fsXhyV8PGYcDrQUJ4A=' };
const author = (...identities: Identity[]) => ({
  identities,
  schemes: new Set(['world', 'digest', 'ip']),
});
const acl = (scheme: string, id: string, perms = 31): AclEntry => ({ scheme, id, perms });

describe('ACLs of new nodes', () => {
  test('world:anyone with everything becomes the shared open ACL', () => {
    expect(resolveAcl([acl('world', 'anyone')], author(ip))).toBe(OPEN_ACL);
  });

  test.each([
    ['nothing', null],
    ['no entry', []],
    ['world with a name', [acl('world', 'bob')]],
    ['a digest without a colon', [acl('digest', 'bob')]],
    ['a digest with two colons', [acl('digest', 'a:b:c')]],
    ['an unknown scheme', [acl('kerberos', 'bob')]],
    ['an address that is none', [acl('ip', '300.1.1.1')]],
    ['auth from a connection with only an address', [acl('auth', '')]],
  ])('%s is refused', (_name, entries) => {
    expect(resolveAcl(entries, author(ip))).toBeUndefined();
  });

  test('a list without end is refused, also when `auth` makes it that long', () => {
    const entries = (count: number) =>
      Array.from({ length: count }, (_, perms) => acl('auth', '', perms));
    expect(resolveAcl(entries(1000), author(bob))).toHaveLength(1000);
    expect(resolveAcl(entries(1001), author(bob))).toBeUndefined();
    const many = Array.from({ length: 400 }, (_, i) => ({ scheme: 'digest', id: `${i}:x` }));
    expect(resolveAcl(entries(1000), author(...many))).toBeUndefined();
  });

  test('duplicates collapse, then auth stands for every proven identity', () => {
    const entry = acl('digest', bob.id, 1);
    const entries = [entry, entry, acl('auth', 'ignored', 1)];
    expect(resolveAcl(entries, author(ip, bob))).toEqual([entry, entry]);
  });
});

describe('permission checks', () => {
  test('an entry grants its own bits to its own identity', () => {
    const list = [acl('digest', bob.id, Permission.Read)];
    expect(permits(list, Permission.Read, { identities: [ip, bob] })).toBe(true);
    expect(permits(list, Permission.Write, { identities: [ip, bob] })).toBe(false);
    expect(permits(list, Permission.Read, { identities: [ip] })).toBe(false);
  });

  test('super passes everything', () => {
    expect(
      permits([acl('digest', bob.id, 0)], 31, { identities: [{ scheme: 'super', id: '' }] }),
    ).toBe(true);
  });

  test('the identities of an open ACL are never looked at', () => {
    expect(
      permits(OPEN_ACL, Permission.Write, {
        get identities(): never {
          throw new Error('looked at');
        },
      }),
    ).toBe(true);
  });

  test.each([
    ['127.0.0.1', '127.0.0.1', true],
    ['127.0.0.1', '127.0.0.0/8', true],
    ['128.0.0.1', '127.0.0.0/8', false],
    ['10.1.255.255', '10.1.0.0/15', true],
    ['::1', '::1/128', true],
    ['fe80::1:2', 'fe80::/10', true],
    ['::1', '0.0.0.0/0', false],
  ])('%s against ip:%s is %s', (address, subnet, inside) => {
    expect(isInSubnet(address, subnet)).toBe(inside);
  });

  test('hashes are hidden from readers without ADMIN', () => {
    expect(maskDigests([acl('digest', bob.id, 1)])).toEqual([acl('digest', 'bob:x', 1)]);
  });
});

describe('authentication', () => {
  test('a digest is the base64 of the SHA-1 of user and password', () => {
    // As DigestAuthenticationProvider prints it for super:test.
    expect(authenticate('digest', Buffer.from('super:test'), {})).toEqual([
      { scheme: 'digest', id: 'super:D/InIHSb7yEEbrWz8b9l71RjZJU=' },
    ]);
  });

  test('the configured super digest adds the super identity', () => {
    const digest = 'super:D/InIHSb7yEEbrWz8b9l71RjZJU=';
    expect(
      authenticate('digest', Buffer.from('super:test'), { superDigest: digest }),
    ).toContainEqual({
      scheme: 'super',
      id: '',
    });
  });

  test('unknown schemes fail, ip changes nothing', () => {
    expect(authenticate('world', Buffer.from('anyone'), {})).toBeUndefined();
    expect(authenticate('ip', Buffer.alloc(0), {})).toEqual([]);
  });

  test('identities survive the log', () => {
    expect(readIdentities(new BinaryReader(encodeIdentities([ip, bob])))).toEqual([ip, bob]);
  });
});
