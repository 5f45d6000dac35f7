// @module-tag change

import { Metadata } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { fromJson } from '../src/session/gateway/json-codec.ts';
import { PATHS } from '../src/session/gateway/paths.ts';
import * as api from '../src/wire/api.ts';
import type { Rpc } from '../src/wire/rpc.ts';
import {
  AuthTable,
  CALLERS,
  type Caller,
  judged,
  OBSERVERS,
  REFUSED,
  ROWS,
  type Row,
} from './auth-table.ts';
import { EtcdFixture } from './etcd-fixture.ts';

const UNARY = new Map<string, Rpc<object, object>>(
  Object.values(api)
    .flatMap((service) => Object.values(service) as Rpc<object, object>[])
    .filter(({ kind }) => kind === 'unary')
    .map((rpc) => [rpc.path, rpc]),
);

describe('while authentication is on', () => {
  let server: EtcdFixture;
  let table: AuthTable;

  beforeAll(async () => {
    server = await EtcdFixture.open({ settings: { bcryptCost: 4 } });
    table = new AuthTable(`http://127.0.0.1:${server.handle.port}`);
    await table.setUp();
  });
  afterAll(() => server.close());

  /** The same request over gRPC. */
  const overGrpc = async (caller: Caller, path: string, body: object): Promise<string> => {
    const [, rpcPath, stem] = PATHS.find(([each]) => each === `/v3/${path}`)!;
    const type = `${rpcPath.slice(1, rpcPath.lastIndexOf('.'))}.${stem}Request`;
    const metadata = new Metadata();
    const token = table.tokenOf(caller);
    if (token !== undefined) metadata.set('token', token);
    if (rpcPath === api.ELECTION.observe.path) {
      const stream = server.stream(api.ELECTION.observe, metadata);
      stream.send(fromJson(type, body));
      stream.raw.end();
      return await stream.next().then(
        () => 'no error',
        () => stream.ended,
      );
    }
    const rpc = UNARY.get(rpcPath);
    if (rpc === undefined) return 'a stream';
    return await server.refusal(rpc, fromJson(type, body), metadata);
  };

  it.each([...ROWS, ...OBSERVERS])('%s %j', async (...row: Row) => {
    const [path, body, ...expected] = row;
    for (const [at, caller] of CALLERS.entries()) {
      const wanted = expected[at]!;
      const outcome = judged(await table.ask(caller, path, body), wanted);
      expect(`${caller}: ${outcome}`).toBe(`${caller}: ${wanted}`);
      if (REFUSED.test(wanted)) {
        expect([wanted, 'a stream']).toContain(await overGrpc(caller, path, body));
      }
    }
  });

  it('asks for permission at every path of the gateway', () => {
    const asked = new Set([...ROWS, ...OBSERVERS].map(([path]) => `/v3/${path}`));
    const open = ['/v3/auth/disable', '/v3/auth/authenticate'];
    const paths = PATHS.map(([path]) => path).filter((path) => !path.startsWith('/v3/kv/lease/'));
    expect(paths.filter((path) => !asked.has(path))).toEqual(open);
  });
});
