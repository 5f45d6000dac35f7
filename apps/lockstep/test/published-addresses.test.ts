import { expect, it } from 'vitest';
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
