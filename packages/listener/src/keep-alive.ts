// Detects clients whose machine has vanished. TCP keep-alive does that only for a connection with
// nothing to send: with a reply under way, Linux retransmits for 15 minutes. Node.js cannot set
// TCP_USER_TIMEOUT, so this reads the kernel's table of connections instead.
import { readFile } from 'node:fs/promises';
import { type Server, Socket, SocketAddress } from 'node:net';
import { endianness } from 'node:os';

/** The kernel probes after `idleMs` of silence, and gives up after `count` unanswered probes. */
interface Probes {
  readonly idleMs: number;
  readonly intervalMs: number;
  readonly count: number;
}

const QUICK_PROBES = { intervalMs: 1000, count: 10 };
/** An idle time up to this asks to find a vanished client soon, so it gets `QUICK_PROBES`. */
const QUICK_IDLE_MS_MAX = 30_000;

/**
 * As in etcd and Consul. The early probe keeps a gateway from dropping an idle watch, and the slow
 * repeats let a frozen client come back. Their builds with Go 1.23 or later repeat twice as fast.
 */
const EARLY_PROBES: Probes = { idleMs: 30_000, intervalMs: 30_000, count: 9 };

const CHECK_MS = 5000;
/** Three checks in a row span ten seconds, as `QUICK_PROBES` do. */
const CHECKS_MAX = 3;

/** Established, with bytes to send: local port, remote host and port, retransmissions, probes. */
const SENDING = /:(\w{4}) (\w+):(\w{4}) 01 (?!0{8})\S+ \S+ (\w+) +\d+ +(\d+)/g;

interface Watch {
  readonly currentIdleMs: () => number;
  probes: Probes;
  silentMs: number;
  bytesRead: number;
  acknowledgedBytes: number;
  failedChecks: number;
}

const watches = new Map<Socket, Watch>();
let timer: NodeJS.Timeout | undefined;

function setProbes(socket: Socket, { idleMs, intervalMs, count }: Probes): void {
  socket.setKeepAlive(idleMs > 0, idleMs, intervalMs, count);
}

/** Gives the server's connections `EARLY_PROBES`. */
export function probeEarly(server: Server): void {
  server.prependListener('connection', (socket) => {
    // An HTTP server can be handed any stream.
    if (socket instanceof Socket) setProbes(socket, EARLY_PROBES);
  });
}

/** As in Redis, three probes together last as long as the idle time before them. */
function probesAfter(idleMs: number): Probes {
  const isQuick = idleMs <= QUICK_IDLE_MS_MAX;
  return isQuick ? { idleMs, ...QUICK_PROBES } : { idleMs, intervalMs: idleMs / 3, count: 3 };
}

/** The silence after which the checks begin, so that they end when the probes would. */
function firstCheckMs({ idleMs, intervalMs, count }: Probes): number {
  return idleMs + intervalMs * count - (CHECKS_MAX - 1) * CHECK_MS;
}

/**
 * Closes it if the client is silent for `currentIdleMs()` and then acknowledges nothing. 0: never.
 * The time is read again while the client is silent, so it can depend on what the client holds.
 */
export function closeWhenVanished(socket: Socket, currentIdleMs: () => number): void {
  if (socket.remotePort === undefined) return;
  const watch: Watch = {
    currentIdleMs,
    probes: restartProbes(socket, currentIdleMs()),
    silentMs: 0,
    bytesRead: 0,
    acknowledgedBytes: 0,
    failedChecks: 0,
  };
  watches.set(socket, watch);
  socket.on('close', forget);
  if (timer === undefined) timer = setTimeout(check, CHECK_MS).unref();
}

function updateIdleTime(socket: Socket, watch: Watch): void {
  const idleMs = watch.currentIdleMs();
  if (idleMs !== watch.probes.idleMs) watch.probes = restartProbes(socket, idleMs);
}

function restartProbes(socket: Socket, idleMs: number): Probes {
  const probes = probesAfter(idleMs);
  // A TLS socket does not know that its TCP socket has keep-alive, so it would ignore `false`.
  if (idleMs === 0) setProbes(socket, EARLY_PROBES);
  setProbes(socket, probes);
  return probes;
}

function forget(this: Socket): void {
  watches.delete(this);
}

/** The silent connections that were sent something, with how much. */
function suspects(): (readonly [Socket, Watch, number])[] {
  const found: [Socket, Watch, number][] = [];
  for (const [socket, watch] of watches) {
    watch.silentMs = socket.bytesRead === watch.bytesRead ? watch.silentMs + CHECK_MS : 0;
    watch.bytesRead = socket.bytesRead;
    if (watch.silentMs > 0) updateIdleTime(socket, watch);
    const { probes } = watch;
    if (probes.idleMs === 0 || watch.silentMs < firstCheckMs(probes)) watch.failedChecks = 0;
    else if (socket.bytesWritten > watch.acknowledgedBytes) {
      found.push([socket, watch, socket.bytesWritten]);
    }
  }
  return found;
}

async function check(): Promise<void> {
  const silent = suspects();
  const hasTable = process.platform === 'linux';
  const attempts = hasTable && silent.length > 0 ? await unansweredAttempts() : undefined;
  timer = watches.size > 0 ? setTimeout(check, CHECK_MS).unref() : undefined;
  if (attempts === undefined) return;
  for (const [socket, watch, bytesWritten] of silent) {
    const host = socket.remoteAddress?.split('%')[0];
    const count = attempts.get(`${socket.localPort} ${host} ${socket.remotePort}`);
    if (count === undefined) watch.acknowledgedBytes = bytesWritten;
    watch.failedChecks = count ? watch.failedChecks + 1 : 0;
    // Any acknowledgement resets the count, so a lossy link does not reach this.
    if (watch.failedChecks >= CHECKS_MAX && count! >= CHECKS_MAX) socket.destroy();
  }
}

/** For each connection with bytes to send. Undefined if the table cannot be read now. */
async function unansweredAttempts(): Promise<Map<string, number> | undefined> {
  const attempts = new Map<string, number>();
  const hex = (text: string | undefined): number => Number.parseInt(text!, 16);
  for (const name of ['tcp', 'tcp6']) {
    // systemd's ProcSubset=pid hides /proc/net, but not this path.
    const table = await readFile(`/proc/self/net/${name}`, 'latin1').catch(
      ({ code }: NodeJS.ErrnoException) => (code === 'ENOENT' ? '' : undefined),
    );
    if (table === undefined) return undefined;
    for (const [, local, host, port, retransmissions, probes] of table.matchAll(SENDING)) {
      const count = hex(retransmissions) + Number(probes);
      attempts.set(`${hex(local)} ${hostOf(host!)} ${hex(port)}`, count);
    }
  }
  return attempts;
}

function hostOf(words: string): string {
  const bytes = Buffer.from(words, 'hex');
  if (endianness() === 'LE') bytes.swap32();
  if (bytes.length === 4) return bytes.join('.');
  const address = bytes.toString('hex').replace(/.{4}(?!$)/g, '$&:');
  return new SocketAddress({ address, family: 'ipv6' }).address;
}
