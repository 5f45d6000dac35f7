import { expect, it } from 'vitest';
import { JavaProperties } from '../src/settings/java-properties.ts';
import { mapPrincipal } from '../src/settings/kerberos-names.ts';
import { readKerberos } from '../src/settings/zoo-kerberos.ts';
import { MAPPINGS, PRINCIPALS } from './kerberos-table.ts';

const fileOf = (lines: string[]) => new JavaProperties('zoo.cfg', lines.join('\n'), 'zookeeper.');
const map = (lines: string[], principal: string, asked = '') =>
  mapPrincipal(principal, asked, 'SHOP.TEST', readKerberos(fileOf(lines), []).settings());

it.each(MAPPINGS)('principals get their ids with $name', ({ lines, ids }) => {
  const users = ids.split(' ').map((user) => ({ user }));
  expect(PRINCIPALS.map((principal) => map(lines, principal))).toEqual(users);
  expect(PRINCIPALS.map((principal) => map(lines, principal, principal))).toEqual(users);
});

it('no client gets the id that it asks for', () => {
  expect(map([], 'ada@SHOP.TEST', 'super')).toEqual({ user: 'ada@SHOP.TEST' });
  expect(map([], 'ada@PARTNER.TEST', 'super')).toHaveProperty('failure');
});

it.each(['a/b/c@SHOP.TEST', 'a\\@b@SHOP.TEST', 'a\\/b@SHOP.TEST', '\ufffd@SHOP.TEST', 'a'])(
  'the principal %s is refused',
  (principal) => expect(map([], principal)).toHaveProperty('failure'),
);

it.each([
  ['RULE:[1:$1]s/a/b//L', '/L is not'],
  ['RULE:[1:$1], DEFAULT', ', DEFAULT is not'],
  ['default', 'default is not'],
  ['RULE:[1:$2]', 'no component $2'],
  ['RULE:[1:$x]', 'no component $'],
  ['RULE:[1:$1]s/(?i)a/b/', 'from (?i)a on'],
  ['RULE:[1:$1](a*+)', 'from *+ on'],
  ['RULE:[1:$1](\\\\p{Lower})', 'from \\p{Lower} on'],
  ['RULE:[1:$1]([a-z&&[^b]])', 'from [a-z&&[^b]] on'],
  ['RULE:[1:$1]([^]a])', 'from [^]a] on'],
  ['RULE:[1:$1]s/(a|(b))+/$2/', 'from )+ on'],
  ['RULE:[1:$1]s/(a/b/', 'is not valid'],
  ['RULE:[1:$1]s/a/$1/', 'no group for $1'],
  ['RULE:[1:$1]s/a/b$/', 'a lone $'],
])('the rule %s is refused', (rule, cause) => {
  const { settings } = readKerberos(fileOf([`security.auth_to_local=${rule}`]), []);
  expect(settings).toThrow('zoo.cfg:1: security.auth_to_local');
  expect(settings).toThrow(cause);
});

it('a JVM option that decides ids must be repeated in zoo.cfg', () => {
  const key = 'kerberos.removeHostFromPrincipal';
  const options = [{ origin: 'KAFKA_OPTS', key, isTrue: true }];
  expect(readKerberos(fileOf([]), options).settings).toThrow(`set ${key} in zoo.cfg`);
  expect(readKerberos(fileOf([`${key}=true`]), options).settings().removesHost).toBe(true);
});

it('a key with the prefix applies, with a warning that ZooKeeper ignores such a line', () => {
  const key = 'kerberos.removeRealmFromPrincipal=true';
  expect(map([`zookeeper.${key}`], 'ada@SHOP.TEST')).toEqual({ user: 'ada' });
  expect(readKerberos(fileOf([`zookeeper.${key}`]), []).doubts).toHaveLength(1);
  expect(readKerberos(fileOf([key]), []).doubts).toEqual([]);
});
