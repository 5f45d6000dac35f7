// What a console costs its member with 100,000 locks and 1,000 lock events a second, and what
// happens to a console that stops reading.
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import type { StreamMessage } from '@lockstep/admin/api';
import WebSocket from 'ws';
import { RawClient } from '../../../test/support/redis.ts';
import { startLockstep } from './processes.ts';
import { askRedis, expectReply } from './requests.ts';
import { printRuntime } from './runtime.ts';

const LOCKS = 100_000;
const BATCH = 500;
/** Five lock cycles every 10 ms are 1,000 events a second. */
const CYCLES_PER_TICK = 5;
const TICK_MS = 10;
const TURNS = 2;
const TURN_MS = 6000;
const STALLED_MS_MAX = 60_000;
const MIB = 1024 * 1024;

printRuntime();
const servers = await startLockstep(24_700, []);
const admin = `127.0.0.1:${servers.admin[0]}`;
const redis = await RawClient.open(servers.redis[1]!);
const OWNER = '3f1b4c2e-9d7a-5b6c-7d8e-9f0011223344';
const take = (name: string): Promise<void> =>
  expectReply(askRedis(redis, ['SET', name, OWNER, 'NX', 'PX', '3600000']), '+OK');
const release = (name: string): Promise<void> =>
  expectReply(askRedis(redis, ['DELIFEQ', name, OWNER]), ':1');

async function scrape() {
  const text = await (await fetch(`http://${admin}/metrics`)).text();
  const read = (name: string): number => Number(new RegExp(`^${name} (.*)$`, 'm').exec(text)![1]);
  return {
    atMs: performance.now(),
    cpuMs: 1000 * read('process_cpu_seconds_total'),
    stallMs: 1000 * read('lockstep_event_loop_delay_max_seconds'),
    residentMib: read('process_resident_memory_bytes') / MIB,
    events: 2 * read('lockstep_lock_grants_total{protocol="redis"}'),
  };
}

/** Resolves when the table has arrived. */
async function openConsole(): Promise<WebSocket> {
  const socket = new WebSocket(`ws://${admin}/api/stream`);
  await new Promise<void>((resolve, reject) => {
    socket.on('error', reject).on('message', (data) => {
      const message = JSON.parse(data.toString()) as StreamMessage;
      if (message.type === 'locks' && message.last) resolve();
    });
  });
  const locks = Array.from({ length: 200 }, (_, i) => ({ protocol: 'redis', name: `held:${i}` }));
  socket.send(JSON.stringify({ type: 'visible', locks }));
  return socket;
}

function startLoad(): NodeJS.Timeout {
  const startMs = performance.now();
  let cycles = 0;
  return setInterval(() => {
    for (; cycles < ((performance.now() - startMs) / TICK_MS) * CYCLES_PER_TICK; cycles++) {
      // A failure ends the process, as an unhandled rejection.
      void Promise.all([take(`busy:${cycles}`), release(`busy:${cycles}`)]);
    }
  }, TICK_MS);
}

async function turn(label: string): Promise<void> {
  const before = await scrape();
  await sleep(TURN_MS);
  const after = await scrape();
  const ms = after.atMs - before.atMs;
  const percent = ((100 * (after.cpuMs - before.cpuMs)) / ms).toFixed(1);
  const rate = ((1000 * (after.events - before.events)) / ms).toFixed(0);
  console.log(`${label}: ${percent} % of a core at ${rate} events/s`);
}

async function measureOpenConsole(): Promise<void> {
  await turn('warm-up');
  for (let round = 0; round < TURNS; round++) {
    await turn('no console');
    const before = await scrape();
    const socket = await openConsole();
    const after = await scrape();
    console.log(
      `table of ${LOCKS} locks: ${(after.atMs - before.atMs).toFixed(0)} ms, ` +
        `${(after.cpuMs - before.cpuMs).toFixed(0)} ms of CPU, ` +
        `longest stall ${after.stallMs.toFixed(0)} ms`,
    );
    await turn('one console');
    socket.close();
  }
}

async function measureStalledConsole(): Promise<void> {
  const before = await scrape();
  const socket = new WebSocket(`ws://${admin}/api/stream`).on('error', () => {});
  await once(socket, 'open');
  socket.pause();
  let peakMib = 0;
  const elapsedMs = (): number => performance.now() - before.atMs;
  while (socket.readyState === socket.OPEN && elapsedMs() < STALLED_MS_MAX) {
    // A paused socket detects a disconnect only when it writes.
    socket.ping('', true, (error) => error && socket.terminate());
    await sleep(1000);
    peakMib = Math.max(peakMib, (await scrape()).residentMib);
  }
  const state = socket.readyState === socket.OPEN ? 'STILL CONNECTED' : 'disconnected';
  console.log(
    `stalled console: ${state} after ${(elapsedMs() / 1000).toFixed(0)} s; resident memory ` +
      `${before.residentMib.toFixed(0)} MiB before, at most ${peakMib.toFixed(0)} MiB`,
  );
  socket.terminate();
}

try {
  // Wait for the feature level that SET NX locks need.
  await sleep(2000);
  for (let first = 0; first < LOCKS; first += BATCH) {
    await Promise.all(Array.from({ length: BATCH }, (_, i) => take(`held:${first + i}`)));
  }
  const load = startLoad();
  await measureOpenConsole();
  await measureStalledConsole();
  clearInterval(load);
  // Closing would fail the requests in flight.
  await askRedis(redis, ['PING']);
} finally {
  redis.close();
  await servers.stop();
}
