import { fromByteString, LeaseKind } from '@lockstep/model';
import { LocalCheckpoint } from '@lockstep/replica';
import {
  createStateMachine,
  encodeRaiseFeatureLevel,
  type StateReader,
} from '@lockstep/state-machine';
import { expect, test } from 'vitest';
import { zookeeperExtension } from '../src/procedures/extension.ts';
import { childrenIndex, findNode, readData, ZOOKEEPER_KEYSPACE } from '../src/state/tree.ts';
import { OpCode } from '../src/wire/opcodes.ts';
import { body } from './frames.ts';
import { RandomRequests } from './random-requests.ts';
import { BOOTSTRAP, ServerWorld } from './server-world.ts';

/** All nodes with all that is known of them, by path. */
function dump(state: StateReader, path = '/'): unknown[] {
  const name = path === '/' ? '' : path;
  const data = readData(state, path);
  const rows: unknown[] = [[path, findNode(state, path), data && Buffer.from(data).toString()]];
  for (const child of childrenIndex(state).list(path)) {
    rows.push(...dump(state, `${name}/${child}`));
  }
  return rows;
}

test.each([1, 2, 3, 4, 5])(
  'a machine loaded from its checkpoint has the same tree (seed %i)',
  (seed) => {
    const world = new ServerWorld();
    const clients = [world.connect(), world.connect(), world.connect()];
    clients[0]!.create('/root');
    const random = new RandomRequests(seed, '/root');
    const rounds = (count: number): void => {
      for (let round = 0; round < count; round++) {
        const client = clients[random.below(2)]!;
        client.send(...random.next());
        client.take();
      }
    };
    // What members of the first release wrote stays as it is until it changes.
    rounds(200);
    world.replica.submit(encodeRaiseFeatureLevel(2));
    const place = '/zookeeper/quota/root';
    for (const node of ['', '/zookeeper_limits', '/zookeeper_stats']) {
      clients[0]!.create(`${place}${node}`);
    }
    rounds(600);
    clients[1]!.send(OpCode.CloseSession);
    clients[1]!.take();
    clients[2]!.ask(OpCode.SetAcl, body.setAcl('/', [{ perms: 7, scheme: 'world', id: 'anyone' }]));
    const { machine, checkpoint } = world;
    const loaded = createStateMachine({
      extensions: [zookeeperExtension],
      image: new LocalCheckpoint(),
      bootstrap: BOOTSTRAP,
    });
    for (const { key, value } of checkpoint.records()) loaded.load(fromByteString(key), value);
    loaded.loaded();
    expect(loaded.stateHash()).toBe(machine.stateHash());
    const nodes = dump(machine, '/root').length;
    const usage = readData(machine, `${place}/zookeeper_stats`);
    expect(Buffer.from(usage ?? []).toString()).toMatch(new RegExp(`^count=${nodes},bytes=\\d+$`));
    const zxid = (state: StateReader) =>
      state.lastRevision(ZOOKEEPER_KEYSPACE, LeaseKind.ZooKeeper);
    expect(zxid(loaded)).toBe(zxid(machine));
    expect(dump(loaded)).toEqual(dump(machine));
    expect(childrenIndex(loaded).nodes).toBe(dump(machine).length);
    expect(childrenIndex(loaded).dataBytes).toBe(childrenIndex(machine).dataBytes);
  },
);
