import { readFileSync } from 'node:fs';
import { connect } from 'node:tls';
import { Credentials } from '@lockstep/listener';
import { afterAll, expect, test } from 'vitest';
import { TestAuthority } from '../../../test/support/certificates.ts';
import { OpCode } from '../src/wire/opcodes.ts';
import { connectFrame, FrameSplitter, requestFrame } from './frames.ts';
import { openServer } from './open-server.ts';

const [trusted, foreign] = [new TestAuthority(), new TestAuthority()];
afterAll(() => {
  trusted.remove();
  foreign.remove();
});

/** What `whoAmI` returns to a client with this certificate. */
function identityOf(address: string, files?: { cert: string; key: string }): Promise<string> {
  const own = files && { cert: readFileSync(files.cert), key: readFileSync(files.key) };
  const port = Number(address.split(':')[1]);
  const socket = connect({ host: '127.0.0.1', port, ca: readFileSync(trusted.ca), ...own });
  socket.write(Buffer.concat([connectFrame({}), requestFrame(1, OpCode.WhoAmI)]));
  const input = new FrameSplitter();
  const frames: string[] = [];
  return new Promise<string>((resolve) => {
    socket.on('data', (chunk) => {
      input.push(chunk);
      for (const one of input.take()) frames.push(one.toString('latin1'));
      if (frames.length === 2) resolve(/CN=[a-z=\\]+/.exec(frames[1]!)?.[0] ?? 'anonymous');
    });
    socket.on('error', () => {});
    socket.on('close', () => resolve('refused'));
  }).finally(() => socket.destroy());
}

test.each([
  ['need', ['refused', 'CN=alice', 'refused']],
  ['want', ['anonymous', 'CN=alice', 'refused']],
  ['none', ['anonymous', 'anonymous', 'anonymous']],
] as const)('clientAuth %s: no, a trusted and a foreign certificate', async (clientAuth, seen) => {
  const { cert: certFile, key: keyFile } = await trusted.issueLocal('server');
  const credentials = new Credentials({ certFile, keyFile, trustedCaFile: trusted.ca, log() {} });
  const secure = { address: '127.0.0.1:0', credentials };
  const server = await openServer({ address: undefined, secure, clientAuth });
  const clients = [undefined, await trusted.issue('alice'), await foreign.issue('alice')];
  const identities = await Promise.all(clients.map((files) => identityOf(server.address, files)));
  await server.close();
  expect(identities).toEqual(seen);
});
