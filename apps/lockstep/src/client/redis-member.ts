import type { LookupFunction } from 'node:net';
import {
  ErrorReply,
  RespClient,
  type RespEncoding,
  type RespValue,
} from '@lockstep/adapter-redis/client';
import { type Address, formatAddress } from '../settings/option-value.ts';
import { explainFailure } from './connection-failure.ts';
import { memberSecurity } from './credentials.ts';
import { withDeadline } from './deadline.ts';
import type { SecretSource } from './tenant-secret.ts';

export interface RedisAddress extends Address {
  /** The address was given as `rediss://`: use TLS. */
  readonly secure: boolean;
  /** Orders the addresses of `host`. Defaults to the system's order. */
  readonly lookup?: LookupFunction;
}

const CONNECT_MS_MAX = 3000;

function connectTo(address: RedisAddress, encoding: RespEncoding): Promise<RespClient> {
  const security = address.secure ? memberSecurity() : undefined;
  return withDeadline(CONNECT_MS_MAX, (signal) =>
    RespClient.open(address, security, encoding, signal),
  );
}

/** `host:port: ECONNREFUSED`. */
export function describeFailure(address: RedisAddress, error: unknown): string {
  return `${formatAddress(address)}: ${explainFailure(error, address.secure, 'rediss://')}`;
}

/** A failure with no known cause: only an error code, or silence. */
const NO_ANSWER = /: (E[A-Z_]+|no answer in \d+ ms)$/;

export function noMemberAnswered(failures: Iterable<string>): Error {
  const all = [...failures];
  const causes = all.filter((failure) => !NO_ANSWER.test(failure));
  if (causes.length === 0) {
    return new Error(`no member answered (${all.join('; ')}); name one with --redis HOST:PORT`);
  }
  const isDown = causes.some((cause) => cause.includes('CLUSTERDOWN'));
  const list = causes.join('; ');
  return new Error(isDown ? `the cluster has no quorum (${list}); run \`lockstep doctor\`` : list);
}

/** Connects to the first member that accepts. Throws one line that names all that were tried. */
export async function openAny(
  addresses: readonly RedisAddress[],
  encoding: RespEncoding = 'utf8',
): Promise<RespClient> {
  const failures: string[] = [];
  for (const address of addresses) {
    try {
      return await connectTo(address, encoding);
    } catch (error) {
      failures.push(describeFailure(address, error));
    }
  }
  throw noMemberAnswered(failures);
}

/** Whether another member, or the same one later, would give the same error. */
export const isFinal = (error: unknown): error is ErrorReply =>
  error instanceof ErrorReply && !/^(CLUSTERDOWN|LOADING|TRYAGAIN)\b/.test(error.message);

export interface Login {
  /** Defaults to Redis's default user. */
  readonly user?: string | undefined;
  /** AUTH is skipped if this is empty and there is no user. */
  readonly password: string | SecretSource;
  readonly database: number;
  /** The connection's name, if the user may set one. */
  readonly clientName?: string;
}

/** The Redis port of one member. Connects and authenticates on demand, again after a failure. */
export class RedisMember {
  readonly address: RedisAddress;
  readonly #login: Login;
  #client: RespClient | undefined;
  #ready: Promise<RespClient> | undefined;
  /** The secret of a login that has no answer yet. */
  #offered: string | undefined;

  constructor(address: RedisAddress, login: Login) {
    this.address = address;
    this.#login = login;
  }

  /** Sends one command. Without an answer in `withinMs` it disconnects and rejects. */
  async call(words: readonly string[], withinMs = Number.POSITIVE_INFINITY): Promise<RespValue> {
    try {
      return await withDeadline(withinMs, (signal) => {
        this.#ready ??= this.#connect();
        const reply = this.#ready.then((client) => client.call(...words));
        return new Promise<RespValue>((resolve, reject) => {
          signal.addEventListener('abort', () => reject(signal.reason));
          reply.then(resolve, reject);
        });
      });
    } catch (error) {
      this.close();
      throw error;
    }
  }

  /** Disconnects at once; calls in flight reject. */
  close(): void {
    this.#client?.destroy();
    // A connection that is still being made is closed as soon as it is ready.
    this.#ready?.then(
      (client) => client.destroy(),
      () => undefined,
    );
    this.#client = undefined;
    this.#ready = undefined;
  }

  /** The refusal of a revoked secret takes seconds, so stop waiting once there is a new one. */
  dropOutdatedLogin(): void {
    const { password } = this.#login;
    if (this.#offered === undefined || typeof password === 'string') return;
    if (password() !== this.#offered) this.close();
  }

  async #offer(client: RespClient, source: SecretSource, mayRetry: boolean): Promise<void> {
    const secret = source();
    this.#offered = secret;
    try {
      await this.#authenticate(client, secret);
    } catch (error) {
      const hasOther = source(secret) !== secret;
      if (!hasOther || !mayRetry || !isFinal(error)) throw error;
      await this.#offer(client, source, false);
    } finally {
      this.#offered = undefined;
    }
  }

  async #authenticate(client: RespClient, password: string): Promise<void> {
    const { user } = this.#login;
    if (user !== undefined) await client.call('AUTH', user, password);
    else if (password !== '') await client.call('AUTH', password);
  }

  async #connect(): Promise<RespClient> {
    const client = await connectTo(this.address, 'utf8');
    this.#client = client;
    const { password, database, clientName } = this.#login;
    if (typeof password === 'string') await this.#authenticate(client, password);
    else await this.#offer(client, password, true);
    if (database !== 0) await client.call('SELECT', String(database));
    if (clientName) client.call('CLIENT', 'SETNAME', clientName).catch(() => undefined);
    return client;
  }
}
