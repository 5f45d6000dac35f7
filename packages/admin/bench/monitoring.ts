// The longest iteration of the event loop that each admin and monitoring request causes on a member with
// much data. After `npm run build`: npx tsx packages/admin/bench/monitoring.ts [scale] [pattern]
// At scale 1 the member holds 600,000 Redis locks, and 100,000 each of etcd leases, etcd locks,
// ZooKeeper locks and ZooKeeper watches. The times include pauses of the garbage collector.
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Clients, FILLERS, nameOf, range } from '../../../test/memory/fillers.ts';
import { Cluster } from '../../../test/support/cluster.ts';
import { freePorts } from '../../../test/support/ports.ts';
import { pass, until } from '../../../test/support/until.ts';
import { body, Op } from '../../../test/support/zookeeper.ts';
import { LEASE, MAINTENANCE } from '../../adapter-etcd/src/wire/api.ts';
import { ADMIN_COMMANDS } from '../../adapter-zookeeper/src/admin/admin-commands.ts';
import { FOUR_LETTER_WORDS } from '../../adapter-zookeeper/src/admin/four-letter.ts';

const COUNT = 100_000 * Number(process.argv[2] ?? 1);
const CHOSEN = new RegExp(process.argv[3] ?? '');
const BATCH = 500;
const PATIENCE_MS = 600_000;

/** Runs inside the member. On Linux an iteration counts only while its thread has a processor. */
const METER = `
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
  setInterval(look, 1).unref();
  process.on('SIGUSR2', () => { look(); console.log('iteration', Math.round(longestMs), 'ms'); longestMs = 0; });`;

const directory = mkdtempSync(join(tmpdir(), 'lockstep-bench-'));
const [adminServer] = await freePorts(1);
const [meter, zooCfg] = [join(directory, 'meter.mjs'), join(directory, 'zoo.cfg')];
writeFileSync(meter, METER);
writeFileSync(
  zooCfg,
  `4lw.commands.whitelist=*\nadmin.serverAddress=127.0.0.1\nadmin.serverPort=${adminServer}\n`,
);
const cluster = await Cluster.start(1, ['--zoo-cfg', zooCfg, '--election-timeout', '10s'], {
  env: () => ({ NODE_OPTIONS: `--import ${meter}` }),
});
const member = cluster.members[0]!;
const { ports } = member;
const clients = await Clients.open(ports);
const { etcd, redis, zookeeper } = clients;
const pings = setInterval(
  () => zookeeper.write(zookeeper.encode(Op.ping, body.none()).frame),
  2000,
);

async function longestTurnMs(): Promise<number> {
  member.output = '';
  member.signal('SIGUSR2');
  const printed = () => /iteration (\d+) ms/.exec(member.output)?.[1];
  await until(async () => printed() !== undefined, PATIENCE_MS);
  return Number(printed());
}

async function fill(): Promise<void> {
  const shared = await etcd.call(LEASE.grant, { ID: 1n, TTL: 7200 });
  for (let first = 0; first < COUNT; first += BATCH) {
    const numbers = range(first, BATCH);
    await Promise.all([
      FILLERS['redis SET lock'](clients, range(6 * first, 6 * BATCH)),
      FILLERS['etcd lease'](clients, numbers),
      ...range(0, BATCH / 100).map((i) => {
        const keys = range(first + 100 * i, 100).map((n) => Buffer.from(`${nameOf(n)}/1`));
        const put = { value: Buffer.alloc(0), lease: shared.ID, prevKv: false };
        const rest = { ignoreValue: false, ignoreLease: false };
        return etcd.txn({ success: keys.map((key) => ({ requestPut: { ...put, ...rest, key } })) });
      }),
      ...numbers.flatMap((n) => [
        zookeeper.call(Op.create, body.create(`/${nameOf(n)}`, '', 1)),
        zookeeper.call(Op.exists, body.read(`/${nameOf(n)}`, true)),
      ]),
    ]);
    zookeeper.frames.length = 0;
  }
}

const get = (port: number | undefined, path: string) => async () =>
  (await fetch(`http://127.0.0.1:${port}${path}`)).arrayBuffer();

const word = (text: string) => () =>
  once(connect(ports.zookeeper, '127.0.0.1').end(text.padEnd(12, '\0')).resume(), 'close');

type Request = readonly [name: string, ask: () => Promise<unknown>];

const ADMIN = ['locks', 'status', 'health', 'readyz', 'members', 'options', 'metrics', 'snapshot'];
const REDIS = ['INFO everything', 'DBSIZE', 'CLIENT LIST', 'LOCK LIST 0', 'SLOWLOG GET -1'];
const requests: Request[] = [
  ['nothing', () => pass(1000)],
  ...ADMIN.map((path): Request => [`admin /${path}`, get(ports.admin, `/${path}`)]),
  ...REDIS.map((line): Request => [`redis ${line}`, () => redis.call(...line.split(' '))]),
  ['etcd /metrics', get(ports.etcd, '/metrics')],
  ['etcd Status', () => etcd.call(MAINTENANCE.status, {})],
  ['etcd Hash', () => etcd.call(MAINTENANCE.hash, {}, PATIENCE_MS)],
  ['etcd HashKV', () => etcd.call(MAINTENANCE.hashKV, {}, PATIENCE_MS)],
  ['etcd LeaseLeases', () => etcd.call(LEASE.leases, {}, PATIENCE_MS)],
  ['etcd LeaseTimeToLive', () => etcd.call(LEASE.timeToLive, { ID: 1n, keys: true }, PATIENCE_MS)],
  ...FOUR_LETTER_WORDS.map((text): Request => [`zookeeper ${text}`, word(text)]),
  ...['/metrics', ...[...ADMIN_COMMANDS.keys()].map((name) => `/commands/${name}`)].map(
    (path): Request => [`zookeeper ${path}`, get(adminServer, path)],
  ),
];

try {
  await fill();
  await pass(5000);
  for (const [name, ask] of requests.filter(([name]) => CHOSEN.test(name))) {
    await longestTurnMs();
    const startMs = performance.now();
    await ask();
    const tookMs = Math.round(performance.now() - startMs);
    console.log(
      `${String(await longestTurnMs()).padStart(5)} ms  ${name} (answered in ${tookMs} ms)`,
    );
  }
} finally {
  clearInterval(pings);
  clients.close();
  await cluster.stop();
  rmSync(directory, { recursive: true });
}
