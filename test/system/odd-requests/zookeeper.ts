// Requests for every opcode. One without a layout of its own gets any of the others.
import { OpCode } from '../../../packages/adapter-zookeeper/src/wire/opcodes.ts';
import { BodyWriter, body, ZooKeeper } from '../../support/zookeeper.ts';
import type { Revisit, Traffic } from './traffic.ts';

type Name = keyof typeof OpCode;

const LAYOUTS: readonly (readonly [names: RegExp, fields: string])[] = [
  [/^CreateTtl$/, 'child data acl ttlMode long'],
  [/^Create/, 'child data acl mode'],
  [/^(Delete|Check)$/, 'child version'],
  [/^SetData$/, 'path data version'],
  [/^SetAcl$/, 'child acl version'],
  [/^(Exists|Get|Sync)/, 'path bool'],
  [/^Multi$/, 'writes'],
  [/^MultiRead$/, 'reads'],
  [/^SetWatches/, 'long paths paths paths paths paths'],
  [/Watch/, 'path mode'],
  [/^Auth$/, 'mode scheme data'],
];

/** Reconfig would make the member connect elsewhere, and CloseSession would remove the nodes. */
const NAMES = (Object.keys(OpCode) as Name[]).filter((name) => !/Reconfig|CloseSession/.test(name));
const WRITES = NAMES.filter((name) => /^(Create|Delete|SetData|Check$)/.test(name));

export async function sendZooKeeper({ draw, port, size, answered }: Traffic): Promise<Revisit> {
  let parent = '';
  const int = (...usual: number[]): number =>
    draw.mostly(usual, () => Number(BigInt.asIntN(32, draw.integer())));
  const child = (): string => `${parent}/${draw.mostly(['a', 'b', 'c', 'lock-'], draw.text)}`;
  const multi = (writer: BodyWriter, names: readonly Name[]): void => {
    const operation = (name: Name): Buffer =>
      new BodyWriter().int(OpCode[name]).bool(false).int(-1).append(request(name)).bytes();
    writer.append(Buffer.concat(draw.list(() => operation(draw.pick(names)))));
    writer.int(-1).bool(true).int(-1);
  };
  const fields: Record<string, (writer: BodyWriter) => unknown> = {
    child: (writer) => writer.string(child()),
    path: (writer) => writer.string(draw.pick([parent, child()])),
    paths: (writer) => writer.strings(draw.list(child)),
    data: (writer) => writer.string(draw.oneIn(8) ? null : draw.text()),
    scheme: (writer) => writer.string('digest'),
    bool: (writer) => writer.bool(draw.oneIn(2)),
    mode: (writer) => writer.int(int(0, 1, 2, 3, 4)),
    ttlMode: (writer) => writer.int(int(5, 6)),
    version: (writer) => writer.int(int(-1)),
    long: (writer) => writer.long(BigInt.asIntN(64, draw.integer())),
    writes: (writer) => multi(writer, WRITES),
    reads: (writer) => multi(writer, ['GetData', 'GetChildren']),
    acl(writer) {
      const ids = draw.list(() =>
        draw.mostly([['world', 'anyone']], () => [
          draw.pick(['digest', 'auth', 'sasl']),
          `u:${draw.text()}`,
        ]),
      );
      writer.int(ids.length);
      for (const [scheme, id] of ids) writer.int(int(31)).string(scheme!).string(id!);
    },
  };

  function request(name: Name): Buffer {
    const [, layout] = LAYOUTS.find(([names]) => names.test(name)) ?? draw.pick(LAYOUTS);
    const writer = new BodyWriter();
    for (const field of layout.split(' ')) fields[field]!(writer);
    return writer.bytes();
  }

  async function sendAll(names: readonly Name[]): Promise<void> {
    const open = (): Promise<ZooKeeper> => ZooKeeper.attach(port, int(40_000));
    let session = await open();
    const send = async (name: Name, bytes: Buffer): Promise<void> => {
      if (session.closed) session = await open();
      // As in ZooKeeper, some errors close the connection.
      const reply = await session.call(OpCode[name], bytes).catch(() => undefined);
      answered(name, reply?.error === 0, reply?.error === -1 ? 'SystemError' : '');
      if (reply?.error !== 0) await session.call(OpCode.WhoAmI, body.none()).catch(() => {});
    };
    for (let episode = 0; episode < size; episode++) {
      parent = `/k${episode}`;
      await send('Create', new BodyWriter().append(body.create(parent, '')).bytes());
      for (const name of names) await send(name, request(name));
    }
    session.close();
  }
  await sendAll([...WRITES, ...NAMES]);
  return () => sendAll(WRITES);
}
