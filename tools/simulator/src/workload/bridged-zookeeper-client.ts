import { ErrorCode, OpCode } from '@lockstep/adapter-zookeeper';
import type { BridgedLock } from '../invariants/bridged-locks.ts';
import { isZooKeeperMirror, predecessorOf } from '../invariants/bridged-places.ts';
import type { TreeView } from '../invariants/tree-views.ts';
import { pickBridgedLock } from './bridge-operator.ts';
import type { ZooKeeperReply } from './zookeeper-connection.ts';
import { bodies, Flags } from './zookeeper-requests.ts';
import { ZooKeeperSession } from './zookeeper-session.ts';

interface ZooKeeperAttempt {
  readonly lock: BridgedLock;
  /** The node's name without its number. The client finds its node by it after a lost reply. */
  readonly prefix: string;
  /** The node to delete. Set once the client holds the lock or gives up. */
  leaving: string | undefined;
  /** The node whose deletion it waits for. */
  watched: string | undefined;
}

/** Contends for a bridged lock with the node names and the sort rule of Curator or of kazoo. */
export class BridgedZooKeeperClient extends ZooKeeperSession {
  #attempt: ZooKeeperAttempt | undefined;
  readonly #done = (): void => this.done();

  protected use(): void {
    const attempt = this.#attempt;
    if (attempt === undefined) this.#enter();
    else if (attempt.leaving !== undefined) this.#leave(attempt.leaving);
    else if (!attempt.watched || this.context.stream.chance(0.1)) this.#look(attempt);
    else this.done(30);
  }

  protected override told(_type: number, path: string): void {
    if (this.#attempt?.watched === path) this.#attempt.watched = undefined;
  }

  protected override expired(): void {
    this.#attempt = undefined;
  }

  #enter(): void {
    const { stream, world, name } = this.context;
    const lock = pickBridgedLock(this.context, 'zookeeper');
    if (lock === undefined) {
      this.done();
      return;
    }
    const owner = this.unique();
    const prefixes = [`_c_${owner}-lock-`, `${owner}__lock__`];
    // Go's names make the bridge rename its mirrors back.
    const inHex = Buffer.from(owner).toString('hex').padStart(32, '0');
    if (this.context.settings.hasVariedBridges) prefixes.push(`_c_${inHex}-lock-`);
    const prefix = stream.pick(prefixes);
    this.#attempt = { lock, prefix, leaving: undefined, watched: undefined };
    const created = ({ error }: ZooKeeperReply): void => {
      if (error === ErrorCode.NoAuth) world.fail('ExpectedReply', `${name} may not contend`);
      if (error !== ErrorCode.NoNode) this.done(0);
      else {
        this.#attempt = undefined;
        const parent = bodies.create(`/${lock.name}`, '', Flags.Persistent);
        this.ask(OpCode.Create, parent, this.#done, this.#done);
      }
    };
    const body = bodies.create(`/${lock.name}/${prefix}`, owner, Flags.EphemeralSequential);
    this.ask(OpCode.Create, body, created, this.#done);
  }

  #look(attempt: ZooKeeperAttempt): void {
    const { stream } = this.context;
    const parent = `/${attempt.lock.name}`;
    const listed = (reply: ZooKeeperReply, view: TreeView): void => {
      const children = reply.error === ErrorCode.Ok ? reply.body.strings().sort() : [];
      if (reply.error === ErrorCode.Ok) view.children(parent, children);
      const own = children.find((child) => child.startsWith(attempt.prefix));
      const before = own && predecessorOf(own, children);
      if (own === undefined) this.#attempt = undefined;
      else if (before === undefined) {
        attempt.leaving = `${parent}/${own}`;
        attempt.lock.told(own);
        this.count(`bridged lock taken: ${own.startsWith('_c_') ? 'Curator' : 'kazoo'}`);
      } else if (stream.chance(0.05)) attempt.leaving = `${parent}/${own}`;
      else {
        if (isZooKeeperMirror(before) && stream.chance(0.1)) this.#tamper(`${parent}/${before}`);
        else this.#watch(attempt, `${parent}/${before}`);
        return;
      }
      this.done();
    };
    this.ask(OpCode.GetChildren, bodies.read(parent, false), listed, this.#done);
  }

  #watch(attempt: ZooKeeperAttempt, path: string): void {
    const then = (reply: ZooKeeperReply, view: TreeView): void => {
      if (reply.error === ErrorCode.Ok) {
        view.watch('data', path);
        attempt.watched = path;
      }
      this.done(30);
    };
    this.ask(OpCode.GetData, bodies.read(path, true), then, this.#done);
  }

  #tamper(path: string): void {
    const { stream, world, name } = this.context;
    const then = ({ error }: ZooKeeperReply): void => {
      if (error === ErrorCode.Ok) world.fail('MirrorsMatch', `${name} has changed ${path}`);
      this.done();
    };
    if (stream.chance(0.5)) this.ask(OpCode.Delete, bodies.delete(path, -1), then, this.#done);
    else this.ask(OpCode.SetData, bodies.setData(path, name, -1), then, this.#done);
  }

  /** Deletes its node, repeating until that is answered, or vanishes with its session. */
  #leave(path: string): void {
    if (this.context.stream.chance(0.05)) {
      this.sessionOver();
      this.done();
      return;
    }
    const deleted = (): void => {
      this.#attempt = undefined;
      this.done();
    };
    this.ask(OpCode.Delete, bodies.delete(path, -1), deleted, this.#done);
  }
}
