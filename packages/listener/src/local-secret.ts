// How root and the member's user prove who they are: they can read a file that the member writes at
// each start. The exchange resembles Tor's SAFECOOKIE, and never sends the secret.
//
// Example: `lockstep locks` connects from 127.0.0.1:40000 to 127.0.0.1:7070. The member refuses it
// with a challenge: the file's directory, a nonce, and a signature of the nonce and both addresses.
// The command reads the file and checks that signature. Then it repeats the request on the same
// connection, with a signature of its own.
//
// Another program at the address cannot sign, so it gets no answer. If it passes on a real member's
// challenge, as a proxy does, the addresses differ, and it gets none either.
import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto';
import { constants, lstatSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import type { Socket } from 'node:net';
import { isAbsolute, join, resolve } from 'node:path';
import { unmappedIp } from '@lockstep/model';
import { isLoopbackSocket } from './trust.ts';

export const CHALLENGE_HEADER = 'lockstep-challenge';
const FILE = 'local-secret';
const SECRET_BYTES = 32;
const CHALLENGE = /^([\da-f]{32}) ([\da-f]{64}) ([\w-]+)$/;

const isOnOneMachine = (socket: Socket): boolean =>
  isLoopbackSocket(socket) ||
  (socket.remoteAddress !== undefined && socket.remoteAddress === socket.localAddress);

/** This end of the connection, then the other. */
const endsOf = (socket: Socket): string[] => [
  `${unmappedIp(socket.localAddress ?? '')} ${socket.localPort}`,
  `${unmappedIp(socket.remoteAddress ?? '')} ${socket.remotePort}`,
];

/** `ends` has the member's end first. */
const sign = (secret: Buffer, signer: 'member' | 'caller', nonce: string, ends: string[]): string =>
  createHmac('sha256', secret)
    .update([signer, nonce, ...ends].join('\n'))
    .digest('hex');

function isEqual(text: string, expected: string): boolean {
  const [given, wanted] = [Buffer.from(text), Buffer.from(expected)];
  return given.length === wanted.length && timingSafeEqual(given, wanted);
}

function hasSecret(path: string, secret: Buffer): boolean {
  try {
    const found = lstatSync(path);
    return found.isFile() && found.size === SECRET_BYTES && readFileSync(path).equals(secret);
  } catch {
    return false;
  }
}

/** The member's side. */
export class LocalSecret {
  readonly #secret = randomBytes(SECRET_BYTES);
  readonly #directory: string;
  readonly #warn: (text: string) => void;
  /** The Authorization header that answers each connection's latest challenge. */
  readonly #answers = new WeakMap<Socket, string>();
  #hasFailed = false;

  /** `warn` must bound what it logs. */
  constructor(directory: string, warn: (text: string) => void) {
    this.#directory = resolve(directory);
    this.#warn = warn;
  }

  /** Whether the latest attempt to write the file failed. */
  get hasFailed(): boolean {
    return this.#hasFailed;
  }

  /**
   * Writes the file unless it is in place: a cleaner may delete it, or a copy overwrite it.
   * A member with a full disk must start, so it only warns.
   */
  write(): void {
    const path = join(this.#directory, FILE);
    this.#hasFailed = false;
    if (hasSecret(path, this.#secret)) return;
    try {
      mkdirSync(this.#directory, { recursive: true, mode: 0o700 });
      // A file that exists may be a link, or another user's.
      rmSync(path, { force: true });
      writeFileSync(path, this.#secret, { flag: 'wx', mode: 0o600 });
    } catch (error) {
      this.#hasFailed = true;
      this.#warn(
        `Commands on this machine cannot log in: ${(error as Error).message}. ` +
          'Set --local-secret-dir to a directory that the member can write to.',
      );
    }
  }

  /** The value of `CHALLENGE_HEADER`. Undefined for a caller on another machine. */
  challenge(socket: Socket): string | undefined {
    if (!isOnOneMachine(socket)) return undefined;
    this.write();
    const [nonce, ends] = [randomBytes(16).toString('hex'), endsOf(socket)];
    this.#answers.set(socket, `Local ${sign(this.#secret, 'caller', nonce, ends)}`);
    const directory = Buffer.from(this.#directory).toString('base64url');
    return `${nonce} ${sign(this.#secret, 'member', nonce, ends)} ${directory}`;
  }

  accepts(socket: Socket, authorization = ''): boolean {
    const expected = this.#answers.get(socket);
    return expected !== undefined && isEqual(authorization, expected);
  }
}

/**
 * The Authorization header for the next request on this connection. Undefined unless this user can
 * read the secret, and the other end has proved that it knows it too.
 */
export async function answerChallenge(socket: Socket, text: string): Promise<string | undefined> {
  const [, nonce, signature, directory] = CHALLENGE.exec(text) ?? [];
  if (nonce === undefined || !isOnOneMachine(socket)) return undefined;
  const ends = endsOf(socket).reverse();
  const path = join(Buffer.from(directory!, 'base64url').toString(), FILE);
  const secret = await readSecret(path).catch(() => undefined);
  if (secret === undefined || !isEqual(signature!, sign(secret, 'member', nonce, ends))) {
    return undefined;
  }
  return `Local ${sign(secret, 'caller', nonce, ends)}`;
}

/** Any program may have named the directory, so this opens no device, and no share on Windows. */
async function readSecret(path: string): Promise<Buffer | undefined> {
  if (!isAbsolute(path) || path.startsWith('\\\\')) return undefined;
  const file = await open(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  try {
    const found = await file.stat();
    return found.isFile() && found.size === SECRET_BYTES ? await file.readFile() : undefined;
  } finally {
    await file.close();
  }
}
