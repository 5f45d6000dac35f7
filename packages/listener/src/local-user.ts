// Which user has opened a loopback connection, according to Linux's tables of TCP sockets.
import { readFile } from 'node:fs/promises';
import { isIPv4, type Socket } from 'node:net';
import { unmappedIp } from '@lockstep/model';

const TABLES = ['/proc/net/tcp', '/proc/net/tcp6'];
/** The kernel can skip a row while other sockets come and go. */
const TRIES = 3;
const ROOT = 0;

const verdicts = new WeakMap<Socket, Promise<boolean>>();
const owners = new WeakSet<Socket>();
let lastRead: Promise<unknown> = Promise.resolve();
let nextRead: Promise<string> | undefined;

/**
 * Whether the client runs on this machine as root or as the member's own user, who can both read
 * the data directory anyway. False wherever that cannot be found out.
 */
export function isOwnUser(socket: Socket): Promise<boolean> {
  const verdict =
    verdicts.get(socket) ??
    userOf(socket).then((user) => {
      if (user !== undefined && [ROOT, process.geteuid?.()].includes(user)) owners.add(socket);
      return owners.has(socket);
    });
  verdicts.set(socket, verdict);
  return verdict;
}

/** Whether `isOwnUser` has resolved to true. */
export const isKnownOwnUser = (socket: Socket): boolean => owners.has(socket);

export const isLoopbackSocket = ({ remoteAddress = '' }: Socket): boolean =>
  /^(?:::ffff:)?127\.|^::1$/.test(remoteAddress);

async function userOf(socket: Socket): Promise<number | undefined> {
  const { remoteAddress = '', remotePort = 0, localAddress = '', localPort = 0 } = socket;
  if (!isLoopbackSocket(socket)) return undefined;
  const [from, to] = [endPattern(remoteAddress, remotePort), endPattern(localAddress, localPort)];
  // A socket that its process has closed has the inode 0, and may be listed as root's.
  const row = new RegExp(`: ${from} ${to}(?: +\\S+){4} +(\\d+) +\\d+ +[1-9]`);
  for (let left = TRIES; left > 0 && !socket.destroyed; left--) {
    const user = row.exec(await readTables())?.[1];
    if (user !== undefined) return Number(user);
  }
  return undefined;
}

/** One read at a time, shared by all callers that were waiting when it began. */
function readTables(): Promise<string> {
  nextRead ??= lastRead.then(async () => {
    nextRead = undefined;
    const texts = TABLES.map((path) => readFile(path, 'latin1').catch(() => ''));
    return (await Promise.all(texts)).join('\n');
  });
  lastRead = nextRead;
  return nextRead;
}

const hex = (value: number, digits: number): string =>
  value.toString(16).toUpperCase().padStart(digits, '0');

/** The tables show each four bytes of an address as a number in the machine's byte order. */
const word = (bytes: readonly number[]): string =>
  hex(new Uint32Array(Uint8Array.from(bytes).buffer)[0]!, 8);

function endPattern(address: string, port: number): string {
  if (address === '::1') return `0{24}${word([0, 0, 0, 1])}:${hex(port, 4)}`;
  const plain = unmappedIp(address);
  if (!isIPv4(plain)) return '(?!)';
  const mapped = `0{16}${word([0, 0, 255, 255])}`;
  return `(?:${mapped})?${word(plain.split('.').map(Number))}:${hex(port, 4)}`;
}
