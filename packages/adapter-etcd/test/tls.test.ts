import { readFileSync } from 'node:fs';
import { request } from 'node:https';
import { Client, credentials } from '@grpc/grpc-js';
import { Credentials } from '@lockstep/listener';
import { FEATURE_LEVEL } from '@lockstep/state-machine';
import { addTenant, setAuth } from '@lockstep/tenants/testing';
import { afterAll, afterEach, beforeAll, expect, it, vi } from 'vitest';
import type { CertificateFiles } from '../../../apps/lockstep/src/commands/run/certificates.ts';
import { TestAuthority } from '../../../test/support/certificates.ts';
import { etcdApi } from '../src/index.ts';
import { KvService } from '../src/services/kv.ts';
import type { Call, Done } from '../src/wire/call.ts';
import { encodeMessage } from '../src/wire/rpc.ts';
import { EtcdFixture } from './etcd-fixture.ts';

const authority = new TestAuthority();
const lines: string[] = [];
let server: EtcdFixture;
let ada: CertificateFiles;

beforeAll(async () => {
  const { cert: certFile, key: keyFile } = await authority.issueLocal('member');
  ada = await authority.issue('ada');
  const log = (text: string): void => void lines.push(text);
  server = await EtcdFixture.open({
    featureLevel: FEATURE_LEVEL,
    credentials: new Credentials({ certFile, keyFile, trustedCaFile: authority.ca, log }),
  });
});

afterAll(async () => {
  await server.close();
  authority.remove();
});

afterEach(() => vi.restoreAllMocks());

function put(as: CertificateFiles | undefined, name = 'a'): Promise<unknown> {
  const [cert, key] = as === undefined ? [] : [readFileSync(as.cert), readFileSync(as.key)];
  const channel = credentials.createSsl(readFileSync(authority.ca), key, cert);
  // grpc-js would send the IP address as the server name, which Node.js 26 refuses to do.
  const named = { 'grpc.ssl_target_name_override': 'localhost' };
  const client = new Client(`127.0.0.1:${server.handle.port}`, channel, named);
  const { path, request: asked, response } = etcdApi.KV.put;
  const message = { ...asked.decode(new Uint8Array(0)), key: Buffer.from(name) };
  const encode = (one: typeof message): Buffer => encodeMessage(asked, one);
  return new Promise((resolve, reject) => {
    const decode = (bytes: Buffer) => response.decode(bytes);
    client.makeUnaryRequest(path, encode, decode, message, (error, answer) => {
      client.close();
      if (error === null) resolve(answer);
      else reject(error);
    });
  });
}

/** Names that the service was told while it answered. */
function namesSeen(method: 'put' | 'range'): unknown[] {
  const names: unknown[] = [];
  vi.spyOn(KvService.prototype, method).mockImplementation(
    (_request: unknown, call: Call, done: Done<never>) => {
      names.push(call.certificateName);
      done(undefined, { header: undefined, kvs: [], more: false, count: 0 } as never);
    },
  );
  return names;
}

it('answers gRPC clients with a certificate and knows their name', async () => {
  const names = namesSeen('put');
  await put(ada);
  expect(names).toEqual(['ada']);
  await expect(put(undefined)).rejects.toThrow(/UNAVAILABLE/);
  expect(lines).toEqual(['127.0.0.1 was refused: peer did not return a certificate']);
});

it('answers HTTP clients on the same port, also those who could speak HTTP/2', async () => {
  const names = namesSeen('range');
  const { port } = server.handle;
  const options = {
    ...{ host: '127.0.0.1', port, path: '/v3/kv/range', method: 'POST', agent: false as const },
    ...{ ca: readFileSync(authority.ca), cert: readFileSync(ada.cert), key: readFileSync(ada.key) },
    ALPNProtocols: ['h2', 'http/1.1'],
  };
  const status = await new Promise((resolve, reject) => {
    const asked = request(options, (response) => {
      response.resume().on('end', () => resolve(response.statusCode));
    });
    asked.on('error', reject).end('{"key":"YQ=="}');
  });
  expect(status).toBe(200);
  expect(names).toEqual([undefined]);
});

it("confines a client whose certificate's name is a tenant's", async () => {
  await addTenant(server.replica, 'pay', { certificates: ['ada'] });
  await expect(put(ada)).rejects.toThrow(/PERMISSION_DENIED/);
  await setAuth(server.replica, true);
  await put(ada, 'pay/a');
  await expect(put(await authority.issue('bob'), 'pay/a')).rejects.toThrow(/user name is empty/);
});
