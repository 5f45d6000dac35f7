import { ANONYMOUS, type ByteString, type Principal } from '@lockstep/model';
import { READ } from '../acl/key-access.ts';
import { DEFAULT_NAME, DEFAULT_PRINCIPAL, principalOf, usersOf } from '../acl/user-table.ts';
import { commandTable, resolveCommand } from '../commands/command-table.ts';
import type { ClientSession, ServerContext } from '../local/client-session.ts';
import { logIn } from '../local/login.ts';
import type { SubscriptionKind } from '../local/pubsub.ts';
import { Matcher } from '../wire/glob.ts';
import type { LoggedSlot } from './slot.ts';

/** The user of one connection, and what that user may receive. */
export class Authentication {
  user: ByteString = DEFAULT_NAME;
  /** ANONYMOUS until the client authenticates, or runs a command while no password is required. */
  principal: Principal = ANONYMOUS;
  readonly #server: ServerContext;

  constructor(server: ServerContext) {
    this.#server = server;
  }

  get isAuthenticated(): boolean {
    if (this.principal !== ANONYMOUS) return true;
    return this.#server.password === '' && usersOf(this.#server.replica.state).isOpen;
  }

  logIn(name: ByteString, password: ByteString): boolean {
    const principal = logIn(this.#server, name, password);
    if (principal === undefined) return false;
    this.user = name;
    this.principal = principal;
    return true;
  }

  /** As in Redis, a client admitted without a password stays authenticated if one is set later. */
  ranCommand(): void {
    if (this.principal === ANONYMOUS && this.isAuthenticated) this.principal = DEFAULT_PRINCIPAL;
  }

  reset(): void {
    this.user = DEFAULT_NAME;
    this.principal = ANONYMOUS;
  }

  get #access() {
    return usersOf(this.#server.replica.state).accessOf(this.principal);
  }

  mayRead(key: ByteString, session: ClientSession): boolean {
    return this.#access?.allowsKey(key, READ, this.#server.pubsub.matching.of(session)) ?? true;
  }

  mayHear(kind: SubscriptionKind, name: ByteString, matcher = new Matcher()): boolean {
    return this.#access?.allowsChannel(name, kind === 'pattern', matcher) ?? true;
  }

  /** False if the user is deleted, or may no longer run its MONITOR, subscriptions or wait. */
  stillAllows(session: ClientSession, waiting: LoggedSlot | undefined): boolean {
    const { state } = this.#server.replica;
    if (this.principal !== ANONYMOUS && principalOf(state, this.user) !== this.principal) {
      return false;
    }
    const access = this.#access;
    if (access === undefined) return true;
    const matcher = new Matcher();
    const mayHear = (kind: SubscriptionKind) =>
      session.subscriptions(kind).every((name) => this.mayHear(kind, name, matcher));
    const resolve = (words: readonly ByteString[]) => resolveCommand(words, state.featureLevel);
    const monitor = commandTable.get('monitor')!;
    return (
      (!session.monitoring || access.refuses(monitor, ['monitor'], resolve) === undefined) &&
      (['channel', 'pattern', 'shard'] as const).every(mayHear) &&
      (waiting === undefined ||
        access.refuses(waiting.spec, waiting.argv ?? [], resolve) === undefined)
    );
  }
}

/** Records a refused `AUTH [name] password` or `HELLO … AUTH name password …` in ACL LOG. */
export function recordDeniedLogin(session: ClientSession, argv: readonly ByteString[]): void {
  const object = argv[0]!.toUpperCase();
  const at = object === 'HELLO' ? argv.findIndex((word) => /^auth$/i.test(word)) + 1 : 1;
  const name = object === 'AUTH' && argv.length === 2 ? DEFAULT_NAME : argv[at]!;
  session.denied({ reason: 'auth', object }, 'toplevel', name);
}
