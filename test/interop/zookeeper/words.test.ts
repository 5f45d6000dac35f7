import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { FOUR_LETTER_WORDS } from '../../../packages/adapter-zookeeper/src/index.ts';
import { OpCode } from '../../../packages/adapter-zookeeper/src/wire/opcodes.ts';
import { body, requestFrame } from '../../../packages/adapter-zookeeper/test/frames.ts';
import {
  type OpenServer,
  openServer,
} from '../../../packages/adapter-zookeeper/test/open-server.ts';
import { SocketClient } from '../../../packages/adapter-zookeeper/test/socket-client.ts';
import { hasZooKeeper, RealZooKeeper } from './real-zookeeper.ts';
import { keysOf, shapeOf } from './word-shapes.ts';

/** Where servers are missing this is skipped, but never on CI. */
const isThere = hasZooKeeper['3.9'] || process.env.CI !== undefined;

/** What collectors take from the `mntr` of any server. */
const SCRAPED = `version server_state avg_latency max_latency min_latency packets_received
  packets_sent num_alive_connections outstanding_requests znode_count watch_count ephemerals_count
  approximate_data_size open_file_descriptor_count max_file_descriptor_count global_sessions
  local_sessions uptime connection_drop_probability last_client_response_size
  max_client_response_size min_client_response_size auth_failed_count outstanding_tls_handshake
  non_mtls_local_conn_count non_mtls_remote_conn_count`.split(/\s+/);

/** How collectors and probes take the answers apart; each rule must hold of the original too. */
const RULES: readonly [word: string, what: string, rule: RegExp][] = [
  ['ruok', 'four letters and no more', /^imok$/],
  ['mntr', 'the version first', /^zk_version\t\d+\.\d+\.\d+-\S+, built on .+\n/],
  ['mntr', 'a state', /^zk_server_state\t(standalone|leader|follower|observer)$/m],
  ['envi', 'a version of digits and dots', /^zookeeper\.version=\d+\.\d+\.\d+-/m],
  ['srvr', 'a version and its date', /^Zookeeper version: [\w.-]+, built on [\d-]+ [\d:]+ UTC\n/],
  ['srvr', 'latencies', /^Latency min\/avg\/max: \d+\/\d+\.\d+\/\d+$/m],
  ['stat', 'clients up to an empty line', /\nClients:\n( \/[\d.]+:\d+\[\d\]\(.+\)\n)+\nLatency/],
  ['stat', 'zxid, mode and nodes last', /\nZxid: 0x[0-9a-f]+\nMode: \w+\nNode count: \d+\n$/],
  ['conf', 'nothing but pairs', /^(\w+=.*\n)+$/],
];

describe.runIf(isThere)('four-letter words beside ZooKeeper 3.9', () => {
  let real: RealZooKeeper;
  let adapter: OpenServer;

  beforeAll(async () => {
    real = await RealZooKeeper.start('3.9');
    adapter = await openServer({ words: new Set(FOUR_LETTER_WORDS) });
    for (const { address } of [real, adapter]) {
      const client = await SocketClient.dial(address);
      await client.handshake();
      await client.ask(OpCode.Create, body.create('/e', 'x', 1));
      await client.ask(OpCode.GetData, body.read('/e', true));
      await client.ask(OpCode.GetChildren, body.read('/', true));
    }
  });
  afterAll(async () => {
    await real?.stop();
    await adapter?.close();
  });

  const both = (word: string | Buffer): Promise<[theirs: string, ours: string]> =>
    Promise.all([SocketClient.word(real.address, word), SocketClient.word(adapter.address, word)]);

  test('wchs counts no watches of children', async () => {
    const [theirs, ours] = await both('wchs');
    expect(ours).toBe(theirs);
  });

  const SAME = ['ruok', 'isro', 'srvr', 'stat', 'cons', 'wchs', 'wchc', 'wchp', 'dump', 'dirs'];
  test.each([...SAME, 'gtmk', 'crst', 'srst'])('%s has the same lines', async (word) => {
    const [theirs, ours] = await both(word);
    expect(shapeOf(ours)).toEqual(shapeOf(theirs));
  });

  test('conf has the same keys in the same order', async () => {
    const [theirs, ours] = await both('conf');
    expect(keysOf(ours)).toEqual(keysOf(theirs));
  });

  test('stmk answers with the mask, and gtmk after it', async () => {
    const mask = Buffer.from([0, 0, 0, 0, 0, 0, 1, 2]);
    expect(await both(Buffer.concat([Buffer.from('stmk'), mask]))).toEqual(['258', '258']);
    expect(await both('gtmk')).toEqual(['258', '258']);
  });

  test.each([
    ['mntr', SCRAPED.map((name) => `zk_${name}`)],
    ['envi', ['Environment:', 'zookeeper.version', 'host.name', 'os.name', 'user.dir']],
  ])('%s names what tools look for, and nothing that is not there too', async (word, wanted) => {
    const [theirs, ours] = await both(word);
    const known = new Set([...keysOf(theirs), 'node.version']);
    expect(keysOf(ours)).toEqual(expect.arrayContaining(wanted));
    expect(keysOf(ours).filter((key) => !known.has(key))).toEqual([]);
  });

  test.each(RULES)('%s has %s', async (word, _what, rule) => {
    for (const text of await both(word)) expect(text).toMatch(rule);
  });

  test('mntr has a name, a tab and a number in each line but two', async () => {
    const [, ours] = await both('mntr');
    const rest = ours.replace(/^zk_\w+\t-?\d+(\.\d+)?\n/gm, '');
    expect(keysOf(rest)).toEqual(['zk_version', 'zk_server_state']);
  });

  test('hash has a zxid in hex and a digest in decimal', async () => {
    // ZooKeeper notes a digest at every 128th zxid.
    const client = await SocketClient.dial(real.address);
    await client.handshake();
    const write = requestFrame(1, OpCode.SetData, body.setData('/', 'x'));
    client.socket.write(Buffer.alloc(write.length * 256, write));
    await client.messages(256);
    client.socket.destroy();
    for (const text of await both('hash')) expect(text).toMatch(/^([0-9a-f]+: \d{1,19}\n)+$/);
  });
});
