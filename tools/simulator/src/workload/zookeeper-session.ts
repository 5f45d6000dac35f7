import { ErrorCode, OpCode, Xid } from '@lockstep/adapter-zookeeper';
import { LeaseKind } from '@lockstep/model';
import type { MemberAdapters } from '../adapters/member-adapters.ts';
import type { Invocation, Witness } from '../invariants/real-time.ts';
import { TreeView, type WatchKind } from '../invariants/tree-views.ts';
import { ProtocolClient, type ProtocolContext } from './protocol-client.ts';
import {
  type Body,
  type Credentials,
  ZooKeeperConnection,
  type ZooKeeperReply,
} from './zookeeper-connection.ts';

const NO_PASSWORD = new Uint8Array(16);

interface Session extends Credentials {
  readonly view: TreeView;
  readonly witness: Witness;
}

/** A write with an unknown outcome. */
interface UnknownWrite {
  readonly key: string;
  readonly text: string;
}

/**
 * Keeps a ZooKeeper session as client libraries do: pings on its own clock, reconnects to any
 * member, restores its watches, and opens a new session after expiry.
 */
export abstract class ZooKeeperSession extends ProtocolClient {
  protected session: Session | undefined;
  protected connection: ZooKeeperConnection | undefined;
  readonly #clockRate: number;
  #unknown: UnknownWrite[] = [];
  #sessions = 0;
  #pinging = false;
  #adapters: MemberAdapters | undefined;
  /** The send time of the last answered renewal. */
  #heardUs = 0;
  /** Until this time the client is paused and sends nothing. */
  protected pausedUntilUs = 0;

  constructor(context: ProtocolContext) {
    super(context);
    this.#clockRate = 0.9 + 0.2 * context.stream.fraction();
  }

  protected act(): void {
    if (this.connection?.isOpen === true && this.session !== undefined) {
      this.use(this.connection, this.session.view);
    } else this.#connect();
  }

  /** One round on an attached connection; calls `done` once. */
  protected abstract use(connection: ZooKeeperConnection, view: TreeView): void;
  /** A watch fired. */
  protected told(_type: number, _path: string): void {}
  /** Whether the client knows that this session owns an ephemeral node. */
  protected get hasNode(): boolean {
    return false;
  }
  /** The session is over: its ephemeral nodes are gone. */
  protected expired(): void {}

  override settled(): void {
    if (this.connection?.isOpen === true) this.session?.view.settled();
  }

  #connect(): void {
    const { members, stream, world, name, settings } = this.context;
    const adapters = members.pick(stream, false);
    if (adapters === undefined) {
      this.done(200);
      return;
    }
    const { session } = this;
    const timeoutMs = stream.between(2 * settings.electionMs, 4000);
    const credentials = session ?? { id: 0n, password: NO_PASSWORD, timeoutMs };
    const sentUs = world.nowUs;
    let isDue = true;
    let view: TreeView | undefined;
    const answered = (): void => {
      if (isDue) this.done();
      isDue = false;
    };
    const connection = new ZooKeeperConnection(adapters, credentials, session?.view.zxid ?? 0, {
      attached: (given) => {
        if (given.timeoutMs === 0) this.#hasExpired(credentials.id);
        else view = this.#attached(given, sentUs);
        answered();
      },
      event: (type, path, zxid) => {
        view?.event(type, path, zxid);
        this.told(type, path);
      },
      closed: () => {
        if (this.connection === connection) this.connection = undefined;
        answered();
      },
      wrong: (what) => world.fail('SessionOrder', `${name} ${what}`),
    });
    this.connection = connection;
    this.#adapters = adapters;
  }

  #attached(given: Credentials, sentUs: number): TreeView {
    const { oracle, name } = this.context;
    oracle.tokens.renewed(LeaseKind.ZooKeeper, given.id, given.timeoutMs, sentUs);
    this.#heardUs = sentUs;
    const known = this.session;
    const view = known?.view ?? new TreeView(oracle.promises.views, `${name}/${++this.#sessions}`);
    if (known === undefined) {
      this.session = { ...given, view, witness: { name, seen: -1 } };
      oracle.promises.sessions.whenEnded(LeaseKind.ZooKeeper, given.id, () => this.#wake());
    } else {
      if (known.id !== given.id) this.#fail(`asked for ${known.id}, got ${given.id}`);
      this.count('zookeeper session reattached');
      for (const { key, text } of this.#unknown) {
        oracle.promises.realTime.notAfter(known.witness, oracle.promises.registers.tree, key, text);
      }
      this.#setWatches(known.view);
    }
    this.#unknown = [];
    if (!this.#pinging) this.#ping();
    return view;
  }

  #hasExpired(id: bigint): void {
    const { sessions } = this.context.oracle.promises;
    if (!sessions.hasEnded(LeaseKind.ZooKeeper, id)) {
      this.#fail(`is told that ${id} has expired, which it has not`);
    }
    this.count('zookeeper session expired');
    this.sessionOver();
  }

  /** Forgets the session; the next connection opens another. */
  protected sessionOver(): void {
    this.connection?.close();
    this.connection = undefined;
    this.session = undefined;
    this.#unknown = [];
    this.expired();
  }

  #setWatches(view: TreeView): void {
    const of = (kind: WatchKind) =>
      view.watches.filter((watch) => watch.kind === kind).map(({ path }) => path);
    if (view.watches.length === 0) return;
    this.count('zookeeper watches set again');
    view.restoring();
    const write: Body = (frames) => {
      frames.long(view.zxid).strings(of('data')).strings(of('exist')).strings(of('child'));
      frames.strings(of('persistent')).strings(of('recursive'));
    };
    const answer = (reply: ZooKeeperReply | undefined): void => {
      if (reply === undefined) return;
      view.reply(reply.zxid);
      view.restored();
    };
    this.connection?.ask(OpCode.SetWatches2, write, answer, Xid.SetWatches);
  }

  /** Pings every third of the timeout on the client's clock, while there is a session. */
  #ping(): void {
    const { session } = this;
    this.#pinging = session !== undefined && !this.stopped;
    if (session === undefined || this.stopped) return;
    const { world } = this.context;
    const delayMs = session.timeoutMs / 3 / this.#clockRate;
    const untilUs = Math.max(world.nowUs + delayMs * 1000, this.pausedUntilUs);
    world.at(untilUs, undefined, 'client', () => this.#ping());
    if (world.nowUs >= this.pausedUntilUs) this.#sendPing();
  }

  /** A paused client pings at the worst time: its session is over, and its member may not know. */
  #wake(): void {
    const isPaused = this.context.world.nowUs < this.pausedUntilUs;
    if (isPaused && this.connection?.isOpen === true) this.later(0, () => this.#sendPing());
  }

  #sendPing(): void {
    const { session, connection } = this;
    if (session === undefined || connection?.isOpen !== true) return;
    const sentUs = this.context.world.nowUs;
    const { id } = session;
    connection.ask(
      OpCode.Ping,
      () => {},
      (reply) => {
        if (reply === undefined || this.session?.id !== id) return;
        session.view.reply(reply.zxid);
        this.#promised(session, sentUs);
      },
      Xid.Ping,
    );
  }

  /** An answered renewal promises the whole timeout from the moment when it was sent. */
  #promised({ id, timeoutMs }: Credentials, sentUs: number): void {
    const since = this.#heardUs;
    this.#heardUs = sentUs;
    // A suspended machine's clock stands still, which is outside the bounds on clock rates.
    const awakeSinceUs = this.#adapters?.node.clock.awakeSinceUs ?? 0;
    if (awakeSinceUs > 0 && awakeSinceUs > since - timeoutMs * 1000) return;
    this.context.oracle.tokens.renewed(LeaseKind.ZooKeeper, id, timeoutMs, sentUs);
  }

  /** Sends one request. Calls `then` with any reply, even an error, or `gone` if none comes. */
  protected ask(
    type: number,
    body: Body,
    then: (reply: ZooKeeperReply, view: TreeView, witness: Witness) => void,
    gone: () => void,
  ): void {
    const { session, connection } = this;
    if (connection?.isOpen !== true || session === undefined) {
      gone();
      return;
    }
    const sentUs = this.context.world.nowUs;
    connection.ask(type, body, (reply) => {
      if (reply === undefined) {
        gone();
        return;
      }
      if (this.hasNode && reply.error !== ErrorCode.SessionExpired) this.#promised(session, sentUs);
      if (reply.zxid > 0) session.view.reply(reply.zxid);
      if (reply.error === ErrorCode.SessionExpired && this.session === session) {
        this.sessionOver();
      }
      then(reply, session.view, session.witness);
    });
  }

  /** Writes a unique value. If the write is acknowledged, it must be in the history. */
  protected write(
    type: number,
    body: Body,
    key: string,
    text: string,
    done: (reply: ZooKeeperReply | undefined) => void,
  ): void {
    const { oracle } = this.context;
    const invoked: Invocation = oracle.promises.realTime.invoke();
    this.ask(
      type,
      body,
      (reply, _view, witness) => {
        if (reply.error === ErrorCode.Ok) {
          oracle.promises.realTime.wrote(
            witness,
            oracle.promises.registers.tree,
            `d${key}`,
            text,
            invoked,
          );
        }
        done(reply);
      },
      () => {
        this.unheard(key, text);
        done(undefined);
      },
    );
  }

  /** Records a write with an unknown outcome. It must not apply after the session reattaches. */
  protected unheard(key: string, text: string): void {
    this.#unknown.push({ key: `d${key}`, text });
  }

  #fail(what: string): void {
    this.context.world.fail('SessionTruth', `${this.context.name} ${what}`);
  }
}
