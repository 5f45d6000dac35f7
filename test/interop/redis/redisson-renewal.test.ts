// @module-tag search

// The ways in which Redisson stops renewing a read lock that its program still holds. A relay puts
// one renewal in its place, as a slow node behind a load balancer can.
import { once, setMaxListeners } from 'node:events';
import type { Socket } from 'node:net';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Cluster } from '../../support/cluster.ts';
import { accepts, Server } from '../../support/launcher.ts';
import * as original from '../../support/originals.ts';
import { freePort } from '../../support/ports.ts';
import { askOnce } from '../../support/redis.ts';
import { Relay } from '../../support/relay.ts';
import { isLong } from '../../support/rounds.ts';
import { until } from '../../support/until.ts';
import { type Caller, Drivers } from '../drivers/driver.ts';
import { inJava, jars } from '../drivers/runners.ts';

const VERSIONS = { 3: 'redisson-3', 4: 'redisson' } as const;
const PATIENCE_MS = 60_000;

/** A renewal that the relay has read, and has not passed on. */
interface Renewal {
  /** Sends it to the server, and resolves to the reply, which the client does not get yet. */
  run(): Promise<string>;
  answer(reply: string): void;
}

type Steps = (reader: Caller, renewal: Renewal) => Promise<void>;

const CASES: readonly (readonly [string, Steps, Record<keyof typeof VERSIONS, string>])[] = [
  [
    'runs between an unlock and a lock, and is answered after both',
    async (reader, renewal) => {
      await reader.ask('unlock');
      const reply = await renewal.run();
      expect(reply).toMatch(/:0\r\n$/);
      await reader.ask('lock');
      renewal.answer(reply);
    },
    { 3: 'expires', 4: 'expires' },
  ],
  [
    'runs after an unlock and a lock',
    async (reader, renewal) => {
      await reader.ask('unlock');
      await reader.ask('lock');
      renewal.answer(await renewal.run());
    },
    { 3: 'is renewed', 4: 'is renewed' },
  ],
  [
    'gets an error',
    async (_, renewal) => renewal.answer('-ERR any error\r\n'),
    { 3: 'expires', 4: 'is renewed' },
  ],
];

async function fateOf(port: number, key: string): Promise<string> {
  let [before, ms] = [Infinity, Infinity];
  await until(async () => {
    [before, ms] = [ms, Number(await askOnce(port, 'PTTL', key))];
    return ms < 0 || ms > before + 500;
  }, PATIENCE_MS);
  return ms < 0 ? 'expires' : 'is renewed';
}

/** `catchRenewal` takes the next request that names the key. */
async function openRelay(port: number, key: string, signal: AbortSignal) {
  let caught: ((renewal: Renewal) => void) | undefined;
  const serve = (client: Socket, relay: Relay): void => {
    const server = relay.connect(port);
    server.pipe(client);
    client.on('data', (request: Buffer) => {
      if (caught === undefined || !request.includes(key)) return void server.write(request);
      caught({
        async run() {
          server.unpipe(client).resume().write(request);
          const [reply] = await once(server, 'data');
          server.pipe(client);
          return String(reply);
        },
        answer: (reply) => void client.write(reply),
      });
      caught = undefined;
    });
  };
  const { address } = await Relay.open(serve, { signal });
  const catchRenewal = (): Promise<Renewal> =>
    new Promise((resolve) => {
      caught = resolve;
    });
  return { address, catchRenewal };
}

describe.runIf(isLong)("Redisson's read lock", () => {
  const end = new AbortController();
  setMaxListeners(0, end.signal);
  const drivers = new Drivers(end.signal);
  const ports = { Redis: 0, Lockstep: 0 };
  let redis: Server | undefined;
  let cluster: Cluster | undefined;
  beforeAll(async () => {
    ports.Redis = await freePort();
    redis = await new Server(original.redis({ port: ports.Redis })).serve(() =>
      accepts(ports.Redis),
    );
    cluster = await Cluster.start(1);
    ports.Lockstep = cluster.members[0]!.ports.redis;
  }, 3 * PATIENCE_MS);
  afterAll(async () => {
    end.abort();
    await Promise.all([redis?.stop(), cluster?.stop()]);
  });

  for (const version of [3, 4] as const) {
    for (const server of ['Redis', 'Lockstep'] as const) {
      for (const [i, [what, steps, fates]] of CASES.entries()) {
        const title = `of version ${version} ${fates[version]} on ${server} if a renewal ${what}`;
        it(title, { concurrent: true, timeout: 5 * PATIENCE_MS }, async () => {
          const [port, key] = [ports[server], `reader-${version}-${i}`];
          const { address, catchRenewal } = await openRelay(port, key, end.signal);
          const { command } = inJava(['RedissonReader'], [jars(VERSIONS[version])]);
          const reader = await drivers.shared(command).open(`RedissonReader ${address} ${key}`);
          await reader.ask('lock');
          // The first renewal also loads its script.
          expect(await fateOf(port, key)).toBe('is renewed');
          await steps(reader, await catchRenewal());
          expect(await fateOf(port, key)).toBe(fates[version]);
        });
      }
    }
  }
});
