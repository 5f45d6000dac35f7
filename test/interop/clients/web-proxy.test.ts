// A service often has a proxy for its calls to the web, which does not reach the members.
import { randomUUID } from 'node:crypto';
import { it, onTestFinished } from 'vitest';
import { useMember } from '../../../packages/client/test/harness.ts';
import { closedAddress } from '../../support/ports.ts';
import { LANGUAGES, Program } from './programs.ts';

const member = useMember();

it.for(LANGUAGES)('$language ignores the proxy variables', async ({ command }) => {
  const proxy = `http://${await closedAddress()}`;
  const names = ['HTTPS_PROXY', 'https_proxy', 'HTTP_PROXY', 'http_proxy', 'GRPC_PROXY'];
  const variables = ['NO_PROXY=', 'no_proxy=', ...names.map((name) => `${name}=${proxy}`)];
  const program = new Program(['env', ...variables, ...command]);
  onTestFinished(async () => {
    await program.cleanUp();
    await program.stop();
  });
  // Libraries skip the proxy for 127.0.0.1. On Linux, 0.0.0.0 leads there too.
  const endpoints = member.address.replace('127.0.0.1', '0.0.0.0');
  const call = (await program.connect(randomUUID(), { endpoints })).lock();
  await call.holds();
  await call.endsWith('ok');
});
