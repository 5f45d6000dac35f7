// Three members with the line protocol in one process. Six other ports may be given as arguments.
import { mkdtempSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import type { OpenAdapter } from '@lockstep/replica';
import { openNodeMember } from '@lockstep/replica/node';
import { lineAdapter } from './adapter.ts';

const HOST = '127.0.0.1';
const given = process.argv.slice(2).map(Number);
const ports = given.length === 6 ? given : [7401, 7402, 7403, 7411, 7412, 7413];
const peerPort = (member: number): number => ports[member - 1]!;
const clientPort = (member: number): number => ports[member + 2]!;
const root = mkdtempSync(join(tmpdir(), 'line-protocol-'));

/** Resolves to the function that stops the member. */
async function start(member: number): Promise<() => Promise<void>> {
  const { replica, close } = await openNodeMember({
    cluster: 'line-example',
    peers: [1, 2, 3].map((id) => `${HOST}:${peerPort(id)}`),
    member,
    directory: join(root, `n${member}`),
    extensions: [lineAdapter.extension],
    onFatal: (error) => {
      console.error(error);
      process.exit(70);
    },
  });
  const address = `${HOST}:${clientPort(member)}`;
  const adapter = await new Promise<OpenAdapter>((resolve, reject) => {
    lineAdapter.open({ replica, address }, (error, open) => (open ? resolve(open) : reject(error)));
  });
  return async () => {
    await new Promise<void>((resolve) => adapter.drain(resolve));
    await close();
  };
}

async function ask(member: number, request: string): Promise<string> {
  const reply = (await text(connect(clientPort(member), HOST).end(`${request}\n`))).trim();
  console.log(`n${member}: ${request} -> ${reply}`);
  return reply;
}

const [stop1, stop2, stop3] = await Promise.all([start(1), start(2), start(3)]);
const [, token] = (await ask(1, 'ACQUIRE job alice 60000')).split(' ');
await ask(2, 'ACQUIRE job bob 60000');
await stop1();
console.log('n1 has stopped');
await ask(3, 'HOLDER job');
await ask(3, `RELEASE job ${token}`);
await ask(2, 'ACQUIRE job bob 60000');
await ask(3, `RELEASE job ${token}`);
const stopAgain = await start(1);
console.log('n1 has restarted');
await ask(1, 'HOLDER job');
await Promise.all([stopAgain(), stop2(), stop3()]);
rmSync(root, { recursive: true });
