import { ErrorCode } from '../../../packages/adapter-zookeeper/src/wire/errors.ts';
import { OpCode } from '../../../packages/adapter-zookeeper/src/wire/opcodes.ts';
import { body, readMulti, readStat } from '../../../packages/adapter-zookeeper/test/frames.ts';
import { SocketClient } from '../../../packages/adapter-zookeeper/test/socket-client.ts';
import { monotonicNs, type Operation } from '../../../tools/checker/src/index.ts';
import { until } from '../../support/until.ts';
import {
  CREATES,
  type Reply,
  sessionName,
  type TapListener,
  type TappedRequest,
} from './wire-tap.ts';

const EPHEMERAL_FLAGS: ReadonlySet<number | undefined> = new Set([1, 3]);
const CHANGES: ReadonlySet<number> = new Set([...CREATES, OpCode.Delete, OpCode.SetData]);
const ONLOOKER = 'onlooker';

const answeredNow = (client: string, key: string, call: number) =>
  ({ client, key, call, return: monotonicNs(), door: 'zookeeper', outcome: 'ok' }) as const;

/** Tells a node from others of the same path. */
const nodeName = (session: string, czxid: number): string => `${session} at ${czxid}`;

/**
 * Sessions and their ephemeral nodes as a history for the checker: what clients asked and were told,
 * and what an onlooker found behind a `sync`. Whatever shows that a session still lived, a change of
 * its own that was made or a list that has it, is a renewal for no time.
 */
export class SessionHistory implements TapListener {
  /** Addresses of the members that run. */
  members: () => readonly string[] = () => [];
  #operations: Operation[] = [];
  readonly #unanswered = new Set<TappedRequest>();
  /** Each session with the ephemeral nodes that it has made and not deleted itself. */
  readonly #sessions = new Map<string, Set<string>>();

  attached(session: string, ttlMs: number, call: number): void {
    const op = this.#sessions.has(session) || ttlMs === 0 ? 'renew' : 'grant';
    if (op === 'grant') this.#sessions.set(session, new Set());
    this.#operations.push({ ...answeredNow(session, session, call), op, ttlMs, result: ttlMs > 0 });
  }

  /** The last moment at which its nodes must be there. */
  async closing(session: string): Promise<void> {
    const paths = [...(this.#sessions.get(session) ?? [])];
    if (paths.length === 0) return;
    const anyMember = (attempt: number) => this.members()[attempt % this.members().length]!;
    await visit(anyMember, (client) => this.#read(client, paths));
  }

  asked(request: TappedRequest): void {
    this.#unanswered.add(request);
  }

  answered(request: TappedRequest, reply: Reply): void {
    this.#unanswered.delete(request);
    const { session, type, steps, call } = request;
    const about = (key: string) => answeredNow(session, key, call);
    if (type === OpCode.Delete && reply.error === ErrorCode.NoNode) {
      this.#operations.push({ ...about(steps[0]!.path), op: 'delete', result: false });
    }
    const closes = type === OpCode.CloseSession;
    if (reply.error !== 0 || !(closes || steps.some((step) => CHANGES.has(step.type)))) return;
    const made = pathsMade(type, reply);
    if (made === undefined) return;
    this.#operations.push({ ...about(session), op: 'renew', ttlMs: 0 });
    if (closes) this.#operations.push({ ...about(session), op: 'revoke' });
    for (const [at, step] of steps.entries()) {
      if (step.type === OpCode.Delete) {
        this.#operations.push({ ...about(step.path), op: 'delete', result: true });
        this.#sessions.get(session)?.delete(step.path);
      } else if (EPHEMERAL_FLAGS.has(step.flags)) {
        const value = nodeName(session, reply.zxid);
        this.#operations.push({ ...about(made[at]!), op: 'write', value, lease: session });
        this.#sessions.get(session)?.add(made[at]!);
      }
    }
  }

  /** Looks for every node at every member, between two lists of the sessions; then begins anew. */
  async finish(): Promise<Operation[]> {
    const paths = new Set(
      this.#operations.filter(({ op }) => op === 'write').map(({ key }) => key),
    );
    for (const address of this.members()) {
      await visit(
        () => address,
        async (client) => {
          await this.#list(client, address);
          await this.#read(client, paths);
          await this.#list(client, address);
        },
      );
    }
    const operations = [...this.#operations, ...[...this.#unanswered].flatMap(unknownEnds)];
    this.#operations = [];
    this.#unanswered.clear();
    this.#sessions.clear();
    return operations;
  }

  async #read(client: SocketClient, paths: Iterable<string>): Promise<void> {
    const call = await synced(client);
    for (const path of paths) {
      const { reply } = await client.ask(OpCode.Exists, body.read(path));
      if (reply.error !== 0 && reply.error !== ErrorCode.NoNode) continue;
      const stat = reply.error === 0 ? readStat(reply.body) : null;
      const result = stat && nodeName(sessionName(stat.ephemeralOwner), stat.czxid);
      this.#operations.push({ ...answeredNow(ONLOOKER, path, call), op: 'read', result });
    }
  }

  async #list(client: SocketClient, address: string): Promise<void> {
    const sessions = [...this.#sessions.keys()];
    const call = await synced(client);
    const dump = await SocketClient.word(address, 'dump');
    if (!dump.includes('ephemeral nodes dump:')) throw new Error(dump);
    for (const session of sessions) {
      const seen = answeredNow(ONLOOKER, session, call);
      const lives = dump.includes(`\t${session}\n`);
      this.#operations.push(lives ? { ...seen, op: 'renew', ttlMs: 0 } : { ...seen, op: 'gone' });
    }
  }
}

/** The path that each step has made, if any; undefined for a multi that failed. */
function pathsMade(type: number, reply: Reply): (string | null | undefined)[] | undefined {
  if (type !== OpCode.Multi) return CREATES.has(type) ? [reply.body.string()] : [];
  const results = readMulti(reply.body);
  return results.some((one) => one.type === OpCode.Error)
    ? undefined
    : results.map(({ path }) => path);
}

/** What a request without an answer may have ended. */
function unknownEnds({ session, steps, call }: TappedRequest): Operation[] {
  return steps.flatMap(({ type, path }): Operation[] => {
    const lost = { ...answeredNow(session, path, call), outcome: 'unknown' } as const;
    if (type === OpCode.CloseSession) return [{ ...lost, op: 'revoke', key: session }];
    return type === OpCode.Delete ? [{ ...lost, op: 'delete' }] : [];
  });
}

/** A moment that the member's state is not older than. */
async function synced(client: SocketClient): Promise<number> {
  const call = monotonicNs();
  await client.ask(OpCode.Sync, body.path('/'));
  return call;
}

/** In a session of its own, and again when its member dies or has no leader meanwhile. */
function visit(
  addressOf: (attempt: number) => string,
  look: (client: SocketClient) => Promise<void>,
): Promise<void> {
  const failures: unknown[] = [];
  const attempt = async (): Promise<boolean> => {
    try {
      const client = await SocketClient.dial(addressOf(failures.length));
      await client.handshake();
      await look(client);
      await client.ask(OpCode.CloseSession);
      return true;
    } catch (error) {
      failures.push(error);
      return false;
    }
  };
  return until(attempt, 120_000, () => String(failures.at(-1)));
}
