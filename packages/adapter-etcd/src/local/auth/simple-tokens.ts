import { createHash } from 'node:crypto';
import { type ByteString, type Principal, toByteString } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import {
  encodeTokenIssue,
  encodeTokenRenewal,
  type TokenIssued,
} from '../../procedures/auth-tokens.ts';
import { authOf, TOKENS } from '../../state/auth/keyspaces.ts';
import { formerClusterId } from '../../state/former-cluster.ts';
import type { Done, EtcdPorts } from '../../wire/call.ts';
import type { EtcdErrorName } from '../../wire/errors.ts';
import { CommandReply } from '../command-reply.ts';
import type { Holder, Tokens } from './tokens.ts';

const LETTERS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz';
const SECRET_LETTERS = 16;
/** How many tokens' renewal times are remembered. Beyond this, some are renewed too often. */
const REMEMBERED_MAX = 10_000;

interface Seen {
  readonly key: ByteString;
  /** When this member last submitted a renewal that has not failed, by its own clock. */
  renewedMs: number;
  /** A later use relies on that renewal. */
  isUsedSince: boolean;
}

/**
 * Random tokens, replicated through the log. The form is `letters.index`, with the log index at
 * which the token was issued. Using a token extends its life.
 */
export class SimpleTokens implements Tokens {
  readonly #replica: Replica;
  readonly #ports: EtcdPorts;
  /** Uses within this time of a renewal are not logged, so the stored TTL includes it. */
  readonly #renewalMs: number;
  readonly #ttlMs: number;
  readonly #seen = new Map<string, Seen>();

  constructor(replica: Replica, ports: EtcdPorts, ttlMs: number) {
    this.#replica = replica;
    this.#ports = ports;
    this.#renewalMs = Math.ceil(ttlMs / 10);
    this.#ttlMs = ttlMs + this.#renewalMs;
  }

  issue(
    { principal }: Holder,
    done: Done<string>,
    log: Pick<Replica, 'submit'> = this.#replica,
  ): void {
    const secret = this.#newSecret();
    const key = keyOf(secret);
    const submittedMs = this.#ports.clock.monotonicMs();
    const reply = new CommandReply<TokenIssued, string>(done, ({ index }) => {
      // After a rollback, etcd would hold each request until its new log had reached this index.
      // With a second dot it refuses the token at once, and the client logs in again.
      const end = formerClusterId(this.#replica.state) === undefined ? '' : '.';
      const token = `${secret}.${index}${end}`;
      this.#remember(token, key, submittedMs);
      done(undefined, token);
    });
    log.submit(encodeTokenIssue(key, principal, this.#ttlMs), reply);
  }

  /** Discards bytes beyond the last whole alphabet, to avoid modulo bias. */
  #newSecret(): string {
    const even = 256 - (256 % LETTERS.length);
    const bytes = new Uint8Array(SECRET_LETTERS);
    let secret = '';
    while (secret.length < SECRET_LETTERS) {
      this.#ports.random.fill(bytes);
      for (const byte of bytes) if (byte < even) secret += LETTERS[byte % LETTERS.length];
    }
    return secret.slice(0, SECRET_LETTERS);
  }

  /** Another member may have issued the token at an index that is not yet applied here. */
  settle(token: string, settled: () => void): boolean {
    const index = Number(token.slice(token.indexOf('.') + 1));
    if (!(index > this.#replica.state.appliedIndex)) return false;
    this.#replica.readIndex({ reached: settled, failed: settled });
    return true;
  }

  holderOf(token: string): Principal | EtcdErrorName {
    const { state } = this.#replica;
    const seen = this.#seen.get(token);
    const key = seen?.key ?? keyOf(token.slice(0, Math.max(0, token.indexOf('.'))));
    const principal = state.get(TOKENS, key)?.value;
    if (principal === undefined || authOf(state).user(principal) === undefined) {
      this.#seen.delete(token);
      return 'INVALID_AUTH_TOKEN';
    }
    const nowMs = this.#ports.clock.monotonicMs();
    if (seen !== undefined && nowMs - seen.renewedMs < this.#renewalMs) seen.isUsedSince = true;
    else this.#renew(token, key);
    return principal;
  }

  /** Renews the token for all members. */
  #renew(token: string, key: ByteString): void {
    const seen = this.#remember(token, key, this.#ports.clock.monotonicMs());
    const failed = (): void => {
      seen.renewedMs = Number.NEGATIVE_INFINITY;
      if (seen.isUsedSince) this.#ports.scheduler.post(() => this.#renew(token, key));
    };
    this.#replica.submit(encodeTokenRenewal(key, this.#ttlMs), {
      applied: ({ kind }) => kind === 'void' && failed(),
      failed,
    });
  }

  #remember(token: string, key: ByteString, renewedMs: number): Seen {
    if (this.#seen.size >= REMEMBERED_MAX) this.#seen.clear();
    const seen = { key, renewedMs, isUsedSince: false };
    this.#seen.set(token, seen);
    return seen;
  }
}

function keyOf(secret: string): ByteString {
  return toByteString(createHash('sha256').update(secret).digest());
}
