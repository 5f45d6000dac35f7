import { OpCode } from '../src/wire/opcodes.ts';
import { childPath } from '../src/wire/paths.ts';
import { type AclRow, type Body, body, readStat, requestFrame } from './frames.ts';
import { SocketClient } from './socket-client.ts';

export async function connectTo(address: string, digest?: string, timeoutMs = 600_000) {
  const client = await SocketClient.dial(address);
  const session = await client.handshake({ timeoutMs });
  if (digest !== undefined) await client.ask(OpCode.Auth, body.auth('digest', digest), -4);
  /** The reply to a request that must succeed. */
  const must = async (type: number, write?: Body) => {
    const { reply } = await client.ask(type, write);
    client.received = Buffer.alloc(0);
    if (reply.error !== 0) throw new Error(`request of type ${type}: error ${reply.error}`);
    return reply;
  };
  const create = async (path: string, data: string | null = '', flags = 0, acl?: AclRow[]) =>
    (await must(OpCode.Create, body.create(path, data, flags, acl))).body.string()!;
  const close = () => client.ask(OpCode.CloseSession);
  return { client, session, must, create, close };
}

/** Every node as a client sees it, but for `/zookeeper/config`, which describes the servers. */
export async function dumpTree(address: string, digest?: string) {
  const { client, close } = await connectTo(address, digest);
  const tree: Record<string, { data: unknown; acl: string[]; stat: ReturnType<typeof readStat> }> =
    {};
  const nextBody = async (path: string) => {
    const reply = await client.message();
    client.received = Buffer.alloc(0);
    if (reply.kind === 'reply' && reply.error === 0) return reply.body;
    throw new Error(`cannot read ${path}`);
  };
  const open = ['/'];
  while (open.length > 0) {
    const paths = open.splice(-200).filter((path) => path !== '/zookeeper/config');
    const requests = paths.flatMap((path) => [
      requestFrame(1, OpCode.GetData, body.read(path)),
      requestFrame(1, OpCode.GetAcl, body.path(path)),
      requestFrame(1, OpCode.GetChildren, body.read(path)),
    ]);
    client.socket.write(Buffer.concat(requests));
    for (const path of paths) {
      const data = (await nextBody(path)).string();
      const reader = await nextBody(path);
      const acl = Array.from({ length: reader.int() }, () =>
        [reader.int(), reader.string(), reader.string()].join(' '),
      );
      tree[path] = { data, acl, stat: readStat(reader) };
      for (const name of (await nextBody(path)).strings()) open.push(childPath(path, name));
    }
  }
  await close();
  return tree;
}
