// @module-tag change

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { GrpcServer } from '../src/session/grpc-server.ts';
import { transport } from './etcd-fixture.ts';

/** The adapter's tests once more, with `--etcd-grpc grpc-js`. */

const QUICK = 'grpc-calls grpc-streams kv lease listener lock pipeline tls watch watch-streams';
const LONG =
  'alarm auth auth-permissions auth-tokens auto-compaction backup cluster large-range maintenance ' +
  'random-messages range-stream reflection txn txn-budget';

const builtIn = { accept: GrpcServer.prototype.accept, connections: 0 };

beforeAll(() => {
  transport.grpc = 'grpc-js';
  GrpcServer.prototype.accept = (socket) => {
    builtIn.connections += 1;
    socket.destroy();
  };
});

afterAll(() => {
  transport.grpc = 'builtin';
  GrpcServer.prototype.accept = builtIn.accept;
});

for (const name of (process.env.LOCKSTEP_LONG === '1' ? `${QUICK} ${LONG}` : QUICK).split(' ')) {
  // The query makes it a module of its own, which registers its tests here.
  describe(`${name} over grpc-js`, () => import(/* @vite-ignore */ `./${name}.test.ts?grpc-js`));
}

it('gave no connection to the built-in server', () => {
  expect(builtIn.connections).toBe(0);
});
