import { OpCode } from '../src/wire/opcodes.ts';
import { childPath } from '../src/wire/paths.ts';
import { type AclRow, type Body, body, readStat } from './frames.ts';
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
  const { must, close } = await connectTo(address, digest);
  const tree: Record<string, { data: unknown; acl: string[]; stat: ReturnType<typeof readStat> }> =
    {};
  const open = ['/'];
  for (let path = open.pop(); path !== undefined; path = open.pop()) {
    if (path === '/zookeeper/config') continue;
    const data = (await must(OpCode.GetData, body.read(path))).body.string();
    const reader = (await must(OpCode.GetAcl, body.path(path))).body;
    const acl = Array.from({ length: reader.int() }, () =>
      [reader.int(), reader.string(), reader.string()].join(' '),
    );
    const stat = readStat(reader);
    tree[path] = { data, acl, stat };
    if (stat.numChildren === 0) continue;
    const names = (await must(OpCode.GetChildren, body.read(path))).body.strings();
    for (const name of names) open.push(childPath(path, name));
  }
  await close();
  return tree;
}
