import { chunksOf, groupSliced, LeaseKind, mapSliced, type Sliced } from '@lockstep/model';
import { listLeaseKeys, listLeases } from '@lockstep/state-machine';
import { DEFAULT_WORDS } from '../local/settings.ts';
import type { Watcher } from '../local/watches.ts';
import type { Server, WordAnswer } from '../session/server.ts';
import { Session } from '../session/session.ts';
import { configVersion, memberLines } from '../state/cluster-config.ts';
import { nodeCount, pathOfNodeKey } from '../state/tree.ts';
import { operationName } from '../wire/opcodes.ts';
import { electionPortOf } from '../wire/server-line.ts';
import { environmentOf } from './environment.ts';
import { digestOf, flatMeasures, fourPlaces } from './measures.ts';
import { serverMode, serverOf } from './server-mode.ts';

type Word = (server: Server, argument: Buffer) => WordAnswer;

/** Words that are answered even while the member is not serving requests. */
const ALWAYS: ReadonlySet<string> = new Set(['ruok', 'conf', 'envi', 'isro', 'dirs']);
/** Words that change nothing and name no path, session or client. */
const PUBLIC: ReadonlySet<string> = new Set(['ruok', 'isro', 'srvr', 'mntr', 'conf', 'wchs']);

/**
 * Answers a four-letter word on a new connection. Returns undefined for an unknown word; the caller
 * then reads the bytes as a frame length.
 */
export function answerWord(
  word: string,
  server: Server,
  argument: Buffer,
  showsAll: boolean,
): WordAnswer | undefined {
  const answer = WORDS.get(word);
  if (answer === undefined) return undefined;
  const { words } = server.settings;
  if (!words.has(word)) {
    // An operator who has set a list knows the setting, so tools get ZooKeeper's exact answer.
    const hint = words === DEFAULT_WORDS ? ' Allow it with --zookeeper-words.' : '';
    return `${word} is not executed because it is not in the whitelist.${hint}\n`;
  }
  if (!ALWAYS.has(word) && access(server) === undefined) {
    return 'This ZooKeeper instance is not currently serving requests\n';
  }
  if (showsAll || PUBLIC.has(word)) return answer(server, argument);
  if (word === 'stat') return stat(server, []);
  return `${word} is not executed because it needs an admin certificate.\n`;
}

/** The answer to `isro`; undefined when not serving. Read-only clients search for `rw`. */
function access({ isReadOnly, settings }: Server): 'ro' | 'rw' | undefined {
  if (isReadOnly) return 'ro';
  const { serving, inContact } = settings.replica;
  return serving && inContact && settings.startGate?.isOpen !== false ? 'rw' : undefined;
}

const lines = (list: readonly string[]): string => `${list.join('\n')}\n`;
const hex = (value: number | bigint): string => `0x${value.toString(16)}`;

type Lines = string | readonly Lines[];

function* eachLine(list: readonly Lines[]): Generator<string, void> {
  for (const item of list) {
    if (typeof item === 'string') yield `${item}\n`;
    else yield* eachLine(item);
  }
}

const manyLines = (list: readonly Lines[]): Sliced<Buffer[]> =>
  mapSliced(chunksOf(eachLine(list)), (chunk) => Buffer.from(chunk, 'latin1'));

function srvr(server: Server): string {
  return lines([`Zookeeper version: ${server.settings.version}`, ...serverLines(server)]);
}

function serverLines(server: Server): string[] {
  const { latency, proposalSizes, received, sent, outstanding } = server.statistics;
  const mode = serverMode(server);
  const { last, min, max } = proposalSizes;
  const sizes = mode === 'leader' ? [`Proposal sizes last/min/max: ${last}/${min}/${max}`] : [];
  return [
    ...(server.isReadOnly ? ['READ-ONLY mode; serving only read-only clients'] : []),
    `Latency min/avg/max: ${latency.min}/${decimal(latency.average)}/${latency.max}`,
    `Received: ${received}`,
    `Sent: ${sent}`,
    `Connections: ${server.connections.size}`,
    `Outstanding: ${outstanding}`,
    `Zxid: ${hex(server.zxid)}`,
    `Mode: ${mode}`,
    `Node count: ${nodeCount(server.state)}`,
    ...sizes,
  ];
}

/** Formats like Java: one to four decimal places. */
function decimal(value: number): string {
  const text = String(fourPlaces(value));
  return text.includes('.') ? text : `${text}.0`;
}

const addressOf = ({ wire }: Session): string => `/${wire.address}:${wire.port}`;

/** Address and packet counts. The number in brackets is 1 while the session is open. */
function connectionHead(session: Session): string {
  const { received, sent } = session.statistics;
  const reading = session.isOpen ? 1 : 0;
  const counts = `queued=${session.queue.count},recved=${received},sent=${sent}`;
  return ` ${addressOf(session)}[${reading}](${counts}`;
}

function* stat(server: Server, sessions: Iterable<Session>): Sliced<Buffer[]> {
  const clients = yield* mapSliced(sessions, (session) => `${connectionHead(session)})`);
  const head = [`Zookeeper version: ${server.settings.version}`, 'Clients:'];
  return yield* manyLines([head, clients, '', serverLines(server)]);
}

function* cons(server: Server): Sliced<Buffer[]> {
  const rows = yield* mapSliced(server.connections, (session) => {
    const head = connectionHead(session);
    if (!session.isOpen) return `${head})`;
    const { statistics: counts, sessionId, timeoutMs, openedMs } = session;
    const last = [
      `sid=${hex(sessionId)}`,
      `lop=${operationName(counts.lastType)}`,
      `est=${openedMs}`,
      `to=${timeoutMs}`,
    ];
    if (counts.lastXid >= 0) last.push(`lcxid=${hex(counts.lastXid)}`);
    last.push(
      `lzxid=${hexOrNone(counts.lastZxid)}`,
      `lresp=${Math.floor(counts.lastAnswerMs)}`,
      `llat=${counts.lastLatencyMs}`,
      `minlat=${counts.minLatencyMs}`,
      `avglat=${counts.averageLatencyMs}`,
      `maxlat=${counts.maxLatencyMs}`,
    );
    return `${head},${last.join(',')})`;
  });
  return yield* manyLines([rows, '']);
}

/** Java prints a long of -1 in hex as sixteen `f`s. */
const hexOrNone = (zxid: number): string => (zxid < 0 ? `0x${'f'.repeat(16)}` : hex(zxid));

function conf(server: Server): string {
  const { settings, state } = server;
  const { replica, dataDirectory } = settings;
  const { checkpointBytes, logBytes } = replica.status();
  const pairs = [
    `clientPort=${settings.clientPort}`,
    `secureClientPort=${settings.secureClientPort}`,
    `dataDir=${dataDirectory}`,
    `dataDirSize=${checkpointBytes}`,
    `dataLogDir=${dataDirectory}`,
    `dataLogSize=${logBytes}`,
    `tickTime=${settings.tickMs}`,
    `maxClientCnxns=${settings.connectionsPerAddressMax}`,
    `minSessionTimeout=${settings.sessionTimeoutMinMs}`,
    `maxSessionTimeout=${settings.sessionTimeoutMaxMs}`,
    'clientPortListenBacklog=-1',
    `serverId=${serverOf(server)?.id ?? replica.member}`,
  ];
  const members = memberLines(state, settings.ensemble);
  if (members.length === 0) return lines(pairs);
  const version = `version=${configVersion(state).toString(16)}`;
  // The rest is the text of `/zookeeper/config`, which has no final newline.
  return lines([...pairs, ...peerPairs(server), 'membership: ', ...members]) + version;
}

function peerPairs(server: Server): string[] {
  const { electionTimeoutMs, tickMs } = server.settings;
  const own = serverOf(server);
  const patience = Math.ceil(electionTimeoutMs / tickMs);
  return [
    ...[`initLimit=${patience}`, `syncLimit=${patience}`, 'electionAlg=3'],
    ...[`electionPort=${own ? electionPortOf(own) : -1}`, `quorumPort=${own?.peer.port ?? -1}`],
    `peerType=${serverMode(server) === 'observer' ? 1 : 0}`,
  ];
}

function envi(server: Server): string {
  const rows = Object.entries(environmentOf(server)).map(([key, value]) => `${key}=${value}`);
  return lines(['Environment:', ...rows]);
}

function mntr(server: Server): string {
  return lines(flatMeasures(server).map(([key, value]) => `zk_${key}\t${value}`));
}

function* wchs(server: Server): Sliced<Buffer[]> {
  const { connections, paths, watches } = yield* server.watches.summary();
  const head = `${connections} connections watching ${paths} paths`;
  return yield* manyLines([head, `Total watches:${watches}`]);
}

function sessionName(watcher: Watcher): string {
  return watcher instanceof Session ? hex(watcher.sessionId) : '0x0';
}

/** Watched paths by session. Off by default, because its cost grows with the number of watches. */
function* wchc(server: Server): Sliced<Buffer[]> {
  const rows: Lines[] = [];
  for (const [watcher, paths] of yield* server.watches.byWatcher()) {
    rows.push(sessionName(watcher), yield* mapSliced(paths, (path) => `\t${path}`));
  }
  return yield* manyLines([rows, '']);
}

/** Watching sessions by path. */
function* wchp(server: Server): Sliced<Buffer[]> {
  const rows: Lines[] = [];
  for (const [path, watchers] of yield* server.watches.byPath()) {
    rows.push(path, yield* mapSliced(watchers, (watcher) => `\t${sessionName(watcher)}`));
  }
  return yield* manyLines([rows, '']);
}

function* dump(server: Server): Sliced<Buffer[]> {
  const { state } = server;
  const { time } = state;
  const sessions = yield* listLeases(state, LeaseKind.ZooKeeper);
  const tracked = yield* expiries('Session', server, sessions, ({ id, deadline }) => [
    deadline - time,
    `\t${hex(id)}`,
  ]);
  const owners: Lines[] = [];
  for (const { id, handle } of sessions) {
    const keys = yield* listLeaseKeys(state, handle);
    const paths = yield* mapSliced(keys, (key) => `\t${pathOfNodeKey(key) ?? ''}`);
    if (paths.length > 0) owners.push([`${hex(id)}:`, paths]);
    yield;
  }
  const connections = yield* expiries('Connections', server, [...server.connections], (session) => [
    connectionLeftMs(session),
    `\tip: ${addressOf(session)} sessionId: ${hex(session.sessionId)}`,
  ]);
  return yield* manyLines([
    ['SessionTracker dump:', tracked],
    ['ephemeral nodes dump:', `Sessions with Ephemerals (${owners.length}):`, owners],
    ['Connections dump:', connections],
  ]);
}

/** Time until an idle connection's session expires, or until its handshake times out. */
function connectionLeftMs({ server, isOpen, openedMs, heardAtMs, timeoutMs }: Session): number {
  const { clock, handshakeTimeoutMs } = server.settings;
  return isOpen
    ? heardAtMs + timeoutMs - clock.monotonicMs()
    : openedMs + handshakeTimeoutMs - clock.wallMs();
}

/** Groups items by the second in which they expire. `of` returns an item's time left and line. */
function* expiries<T>(
  what: string,
  { settings }: Server,
  all: readonly T[],
  of: (one: T) => [leftMs: number, line: string],
): Sliced<Lines> {
  const nowMs = settings.clock.wallMs();
  const ends = yield* mapSliced(all, (one) => {
    const [leftMs, line] = of(one);
    return { second: Math.floor((nowMs + Math.max(0, leftMs)) / 1000), line };
  });
  const bySecond = yield* groupSliced(ends, ({ second }) => second);
  const sets = yield* mapSliced(bySecond, ([second, same]) => [
    `${same.length} expire at ${javaDate(second * 1000)}:`,
    same.map(({ line }) => line),
  ]);
  return [`${what} Sets (${bySecond.length})/(${all.length}):`, sets];
}

/** `Thu Dec 17 05:59:15 UTC 2026` */
function javaDate(ms: number): string {
  const [day = '', date = '', month = '', year = '', time = ''] = new Date(ms)
    .toUTCString()
    .replace(',', '')
    .split(' ');
  return `${day} ${month} ${date} ${time} UTC ${year}`;
}

function dirs(server: Server): string {
  const { checkpointBytes, logBytes } = server.settings.replica.status();
  return lines([`datadir_size: ${checkpointBytes}`, `logdir_size: ${logBytes}`]);
}

const WORDS: ReadonlyMap<string, Word> = new Map<string, Word>([
  ['ruok', () => 'imok'],
  ['isro', (server) => access(server) ?? 'null'],
  ['srvr', srvr],
  ['stat', (server) => stat(server, server.connections)],
  ['cons', cons],
  ['conf', conf],
  ['envi', envi],
  ['mntr', mntr],
  ['wchs', wchs],
  ['wchc', wchc],
  ['wchp', wchp],
  ['dump', dump],
  ['dirs', dirs],
  ['hash', (server) => lines([`${server.zxid.toString(16)}: ${digestOf(server)}`])],
  // The mask is stored for scripts that set it and read it back. Nothing is traced.
  ['gtmk', (server) => String(server.traceMask)],
  [
    'stmk',
    (server, argument) => {
      server.traceMask = argument.readBigInt64BE();
      return String(server.traceMask);
    },
  ],
  [
    'crst',
    (server) => {
      for (const session of server.connections) session.statistics.reset();
      return 'Connection stats reset.\n';
    },
  ],
  [
    'srst',
    (server) => {
      server.statistics.reset();
      return 'Server stats reset.\n';
    },
  ],
]);

export const FOUR_LETTER_WORDS: readonly string[] = [...WORDS.keys()];
