import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { freePort } from '../../../test/support/ports.ts';
import { LOCKSTEP } from '../src/processes.ts';

/** Runs inside the member. On Linux a turn counts only while its thread has a processor. */
const TURN_METER = `
  import { existsSync, readFileSync } from 'node:fs';
  const OWN = '/proc/thread-self/schedstat';
  const nowMs = existsSync(OWN)
    ? () => Number.parseInt(readFileSync(OWN, 'latin1')) / 1e6
    : () => performance.now();
  let [lastMs, longestMs] = [nowMs(), 0];
  function look() {
    const beforeMs = lastMs;
    lastMs = nowMs();
    longestMs = Math.max(longestMs, lastMs - beforeMs);
  }
  setInterval(look, 1);
  process.on('message', () => { look(); process.send(longestMs); longestMs = 0; });
  process.on('disconnect', () => process.exit());`;

const LAST = 'the-last-reply';
const LAST_REQUEST = `*2\r\n$4\r\nPING\r\n$${LAST.length}\r\n${LAST}\r\n`;
const PATIENCE_MS = 30_000;

/** A cluster of one, as built by `npm run build`. */
export async function startMember() {
  const directory = mkdtempSync(join(tmpdir(), 'lockstep-costly-'));
  const port = await freePort();
  const flags = ['--data-dir', directory, '--listen-redis', `127.0.0.1:${port}`];
  for (const protocol of ['peer', 'etcd', 'zookeeper', 'admin']) {
    flags.push(`--listen-${protocol}`, `127.0.0.1:${await freePort()}`);
  }
  const meter = `data:text/javascript,${encodeURIComponent(TURN_METER)}`;
  const child = spawn(process.execPath, ['--import', meter, LOCKSTEP, 'serve', ...flags], {
    stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
  });
  const open = () => connect({ port, host: '127.0.0.1', noDelay: true }).on('error', () => {});
  for (let tries = 0; ; tries++) {
    const socket = open();
    const reply = await exchange(socket, Buffer.from('HLEN h\r\n'));
    socket.destroy();
    if (reply.startsWith(':0')) break;
    if (tries === 300) throw new Error(`${LOCKSTEP} does not serve: run npm run build`);
    await sleep(100);
  }
  return {
    open,
    /** Since it was last asked. */
    async longestTurnMs(): Promise<number> {
      child.send('');
      return (await once(child, 'message'))[0];
    },
    async stop(): Promise<void> {
      child.kill('SIGKILL');
      await once(child, 'exit');
      rmSync(directory, { recursive: true });
    },
  };
}

/** Sends requests and reads until all are answered. Gives the first error, or how replies begin. */
export function exchange(socket: Socket, requests: Buffer): Promise<string> {
  return new Promise((resolve) => {
    let [first, error, tail] = ['', '', ''];
    const end = (how: string) => {
      clearTimeout(timer);
      socket.off('data', read).off('close', closed).pause();
      resolve(`${error || first}${how}`);
    };
    const read = (chunk: Buffer) => {
      const text = tail + chunk.toString('latin1');
      first ||= text.slice(0, 20).split('\r')[0]!;
      error ||= /^-[A-Z].{0,50}/m.exec(text)?.[0] ?? '';
      tail = text.slice(-LAST.length - 2);
      if (tail === `${LAST}\r\n`) end('');
    };
    const closed = () => end(' (closed)');
    const timer = setTimeout(() => end(' (no end)'), PATIENCE_MS);
    socket.on('data', read).on('close', closed).resume();
    socket.write(requests);
    socket.write(LAST_REQUEST);
  });
}

/** PINGs until the function that it returns is called, which gives the longest wait. */
export function keepPinging(socket: Socket): () => Promise<number> {
  let [isOn, longestMs] = [true, 0];
  const pinging = (async () => {
    while (isOn) {
      const startMs = performance.now();
      await exchange(socket, Buffer.alloc(0));
      longestMs = Math.max(longestMs, performance.now() - startMs);
      await sleep(1);
    }
    return longestMs;
  })();
  return () => {
    isOn = false;
    return pinging;
  };
}
