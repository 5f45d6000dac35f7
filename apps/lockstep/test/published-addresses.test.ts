import { expect, it } from 'vitest';
import { etcdAddressAlarms } from '../src/adapters/etcd-address.ts';
import { publishedAddresses } from '../src/adapters/registry.ts';
import { resolveSettings } from '../src/settings/settings.ts';

it.each([
  ['https://0.0.0.0:7070', 'n1:7070', 'https://n1:7070'],
  ['https://0.0.0.0:7070', 'http://n1:80', 'n1:80'],
  ['0.0.0.0:7070', 'n1:7070', 'n1:7070'],
  ['0.0.0.0:7070', 'https://n1:443', 'https://n1:443'],
])('an admin port at %s, advertised as %s, is published as %s', (listen, advertise, published) => {
  const tls = { 'cert-file': 'n1.pem', 'key-file': 'n1-key.pem' };
  const flags = { ...tls, 'listen-admin': listen, 'advertise-admin': advertise };
  expect(publishedAddresses(resolveSettings(flags, {}, {})).admin).toBe(published);
});

it.each(['redis', 'zookeeper'])('publishes the TLS port of %s at its advertised host', (name) => {
  const tls = { 'cert-file': 'n1.pem', 'key-file': 'n1-key.pem' };
  const published = (flags: Record<string, string>) =>
    publishedAddresses(resolveSettings({ ...tls, ...flags }, {}, {}))[`${name}-tls`];
  const listen = `listen-${name}-tls`;
  expect(published({})).toBeUndefined();
  expect(published({ [listen]: '10.0.0.1:7000' })).toBe('10.0.0.1:7000');
  expect(published({ [listen]: '0.0.0.0:7000' })).toBeUndefined();
  expect(published({ [listen]: '0.0.0.0:7000', [`advertise-${name}`]: 'n1:1' })).toBe('n1:7000');
});

it.each<[Record<string, string>, string, boolean]>([
  [{ 'listen-etcd': '0.0.0.0:2379' }, '127.0.0.1:2379', true],
  [{ 'listen-etcd': '[::]:2379', 'advertise-etcd': 'http://0.0.0.0:4001' }, '127.0.0.1:4001', true],
  [{ 'listen-etcd': 'https://0.0.0.0:2379', 'advertise-peer': 'a:1' }, 'https://a:2379', false],
  [{ 'listen-etcd': '0.0.0.0:2379', 'initial-cluster': 'n0=a:1,n1=b:1' }, 'b:2379', false],
  [{ 'listen-etcd': '0.0.0.0:2379', 'advertise-etcd': 'localhost:2379' }, 'localhost:2379', true],
  [{}, '127.0.0.1:2379', false],
])('an open etcd port is always in the member list: %o', (flags, published, warns) => {
  const settings = resolveSettings(flags, {}, {});
  expect(publishedAddresses(settings).etcd).toBe(published);
  expect(etcdAddressAlarms(settings).map(({ id }) => id)).toEqual(warns ? ['local-address'] : []);
});
