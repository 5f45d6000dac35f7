import { LocalCheckpoint } from '@lockstep/replica';
import { createStateMachine } from '@lockstep/state-machine';
import { expect, it } from 'vitest';
import { unprotectedPorts } from '../src/adapters/authentication.ts';
import { ADAPTERS, EXTENSIONS } from '../src/adapters/registry.ts';
import { resolveSettings } from '../src/settings/settings.ts';

it('names every port that asks nobody for a password or a certificate', () => {
  const state = createStateMachine({
    extensions: EXTENSIONS,
    image: new LocalCheckpoint(),
    bootstrap: { clusterId: 1n, members: [], options: {}, electionTimeoutMs: 1000 },
  });
  const flags = {
    'redis-protected-mode': 'no',
    'listen-redis': '127.0.0.1:6379',
    'listen-redis-sentinel': '0.0.0.0:26379',
    'listen-redis-tls': '0.0.0.0:6380',
    'listen-zookeeper-tls': '0.0.0.0:2281',
    'listen-redis-redlock': '127.0.0.1:6391,0.0.0.0:6392',
  };
  const open = (more = {}) =>
    unprotectedPorts(ADAPTERS, resolveSettings({ ...flags, ...more }, {}, {}), state);
  const certified = { 'trusted-ca-file': 'ca.pem' };
  expect(open()).toEqual([
    'zookeeper-tls 0.0.0.0:2281',
    'redis-tls 0.0.0.0:6380',
    'redis-sentinel 0.0.0.0:26379',
    'redis-redlock 127.0.0.1:6391,0.0.0.0:6392',
  ]);
  expect(open({ 'redis-protected-mode': 'yes' })).toEqual(['zookeeper-tls 0.0.0.0:2281']);
  expect(open(certified)).toEqual([
    'redis-sentinel 0.0.0.0:26379',
    'redis-redlock 127.0.0.1:6391,0.0.0.0:6392',
  ]);
  expect(open({ 'redis-password': 'secret' })).toEqual(['zookeeper-tls 0.0.0.0:2281']);
  expect(open({ 'redis-password': 'secret', ...certified })).toEqual([]);
});
