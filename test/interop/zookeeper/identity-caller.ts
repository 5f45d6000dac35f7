import type { ConnectionOptions } from 'node:tls';
import { OpCode, Xid } from '../../../packages/adapter-zookeeper/src/wire/opcodes.ts';
import {
  type Body,
  type BodyReader,
  body,
} from '../../../packages/adapter-zookeeper/test/frames.ts';
import {
  type SaslManner,
  saslLogin,
} from '../../../packages/adapter-zookeeper/test/sasl-client.ts';
import { SocketClient } from '../../../packages/adapter-zookeeper/test/socket-client.ts';
import type { Initiator, Manner } from './kerberos/initiator.ts';

const CLOSED = 'closed';
const SEQUENTIAL = 2;

/** One connection. Each method describes the server's answer, also an error or a closed socket. */
export class Caller {
  /** Undefined once the server has refused it. */
  #client: SocketClient | undefined;

  static async open(address: string, tls?: ConnectionOptions): Promise<Caller> {
    const caller = new Caller();
    try {
      const client = await SocketClient.dial(address, tls);
      await client.handshake({ timeoutMs: 60_000 });
      caller.#client = client;
    } catch {
      // Every answer says so.
    }
    return caller;
  }

  close(): void {
    this.#client?.socket.destroy();
  }

  async #ask(type: number, write: Body, read = (_: BodyReader) => 'ok', xid?: number) {
    const answer = await this.#client?.ask(type, write, xid).catch(() => undefined);
    if (answer === undefined) return CLOSED;
    return answer.reply.error === 0 ? read(answer.reply.body) : `error ${answer.reply.error}`;
  }

  ping(): Promise<string> {
    return this.#ask(OpCode.Ping, () => {}, undefined, Xid.Ping);
  }

  auth(scheme: string, credentials: string | Buffer): Promise<string> {
    const write: Body = (frames) => frames.int(0).string(scheme).buffer(Buffer.from(credentials));
    return this.#ask(OpCode.Auth, write, undefined, Xid.Auth);
  }

  async sasl(user: string, password: string, manner?: SaslManner): Promise<string> {
    if (this.#client === undefined) return CLOSED;
    return saslLogin(this.#client, user, password, manner).catch(() => CLOSED);
  }

  async kerberos(initiator: Initiator, manner?: Manner): Promise<string> {
    return this.#client === undefined ? CLOSED : initiator.logIn(this.#client, manner);
  }

  whoAmI(): Promise<string> {
    return this.#ask(
      OpCode.WhoAmI,
      () => {},
      (reader) => listOf(reader, false),
    );
  }

  /** The ACL that a node gets for `scheme:id`. */
  async aclOf(entry: string): Promise<string> {
    const path = await this.#create(entry);
    if (!path.startsWith('/')) return path;
    return this.#ask(OpCode.GetAcl, body.path(path), (reader) => listOf(reader, true));
  }

  /** For each ACL, its entries separated by `|`: the answer to a read of a new node that has it. */
  async mayRead(...acls: readonly string[]): Promise<Record<string, string>> {
    const answers: Record<string, string> = {};
    for (const acl of acls) {
      const path = await this.#create(...acl.split('|'));
      answers[acl] = path.startsWith('/') ? await this.#ask(OpCode.GetData, body.read(path)) : path;
    }
    return answers;
  }

  #create(...entries: readonly string[]): Promise<string> {
    const acl = entries.map((entry) => {
      const [scheme = '', ...id] = entry.split(':');
      return { perms: 31, scheme, id: id.join(':') };
    });
    return this.#ask(OpCode.Create, body.create('/node-', '', SEQUENTIAL, acl), (reader) =>
      reader.text(),
    );
  }
}

/** Sorted, because ZooKeeper keeps identities in a hash set. */
function listOf(reader: BodyReader, hasPermissions: boolean): string {
  const entries = Array.from({ length: reader.int() }, () =>
    [...(hasPermissions ? [reader.int()] : []), reader.text(), reader.text()].join(':'),
  );
  return entries.sort().join(' | ');
}
