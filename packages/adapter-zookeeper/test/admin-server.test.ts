import { afterEach, beforeEach, expect, test } from 'vitest';
import { freePort } from '../../../test/support/ports.ts';
import { Distribution } from '../src/local/distribution.ts';
import { OpCode } from '../src/wire/opcodes.ts';
import { body } from './frames.ts';
import { type OpenServer, openServer } from './open-server.ts';
import { SocketClient } from './socket-client.ts';

/** Paths are bytes on the wire. */
const PATH = '/höhe';
const MEMBER_METRICS = `process_open_fds 7
nodejs_heap_size_used_bytes 11
nodejs_heap_space_size_used_bytes{space="old"} 9
nodejs_gc_duration_seconds_count{kind="minor"} 4
`;

let server: OpenServer;
let client: SocketClient;
let sessionId: bigint;
let port: number;

beforeEach(async () => {
  port = await freePort();
  const logSyncs = new Distribution();
  logSyncs.add(3);
  const memberMetrics = async () => MEMBER_METRICS;
  const adminAddresses = [{ host: '127.0.0.1', port }];
  server = await openServer({
    adminAddresses,
    logSyncs,
    memberMetrics,
    initialConfiguration: 'a=b',
  });
  client = await SocketClient.dial(server.address);
  ({ sessionId } = await client.handshake());
  await client.ask(OpCode.Create, body.create(PATH, 'x', 1));
  await client.ask(OpCode.GetData, body.read(PATH, true));
  await client.ask(OpCode.SetData, body.setData(PATH, 'y'));
});

afterEach(() => server.close());

const page = async (path: string) => (await fetch(`http://127.0.0.1:${port}${path}`)).text();

test('commands answer in JSON, under their long and short names', async () => {
  const ruok = JSON.parse(await page('/commands/ruok'));
  expect(ruok).toEqual({ command: 'ruok', error: null });
  const stats = JSON.parse(await page('/commands/srvr'));
  expect(stats.command).toBe('server_stats');
  expect(stats.server_stats.server_state).toBe('standalone');
  const { error } = JSON.parse(await page('/commands/nonsense'));
  expect(error).toBe('Unknown command: nonsense');
  expect(await page('/commands')).toContain('<a href="/commands/monitor">monitor</a>');
});

test('the trace mask can be set and read, members and connections are listed', async () => {
  const json = async (path: string) => JSON.parse(await page(`/commands/${path}`));
  expect((await json('stmk')).error).toBe('setTraceMask requires long traceMask argument');
  expect(await json('stmk?traceMask=258')).toMatchObject({ tracemask: 258, error: null });
  expect((await json('gtmk')).tracemask).toBe(258);
  const { current_config: members } = await json('voting_view');
  expect(members['1']).toMatchObject({ learner_type: 'participant' });
  expect(await json('zabstate')).toMatchObject({ myid: 1, is_leader: true, voting: true });
  const { connections, secure_connections: secure } = await json('stat');
  expect(connections).toEqual([expect.objectContaining({ interest_ops: 1, packets_received: 4 })]);
  expect(secure).toEqual([]);
});

test('configuration, properties and digest are told', async () => {
  expect(JSON.parse(await page('/commands/icfg')).initial_configuration).toBe('a=b');
  expect(JSON.parse(await page('/commands/sysp'))['user.dir']).toBe(process.cwd());
  expect(await page('/commands/hash')).toMatch(/"digest": \d+\n/);
});

test('session ids are numbers to the last digit, paths are text', async () => {
  expect(await page('/commands/connections')).toContain(`"session_id": ${sessionId},`);
  const { session_id_to_ephemeral_paths: owners } = JSON.parse(await page('/commands/dump'));
  expect(owners).toEqual({ [String(sessionId)]: ['/höhe'] });
});

test('Prometheus finds the names of the original', async () => {
  const text = await page('/metrics');
  expect(text).toMatch(/^# TYPE znode_count gauge\nznode_count 5$/m);
  expect(text).toMatch(/^readlatency\{quantile="0.99"\} \d+$/m);
  expect(text).toMatch(/^updatelatency_count 2$/m);
  expect(text).toMatch(/^node_changed_watch_count_sum 1$/m);
  expect(text).toMatch(/^connection_request_count 1$/m);
  expect(text).toMatch(/^non_mtls_local_conn_count 1$/m);
  expect(text).toMatch(/^fsynctime_sum 3$/m);
  expect(text).toMatch(/^looking_count 0$/m);
  expect(text).toMatch(/^process_open_fds 7$/m);
  expect(text).toContain('\njvm_memory_bytes_used{area="heap"} 11\n');
  expect(text).toMatch(/^jvm_memory_bytes_max\{area="heap"\} \d{8,}$/m);
  expect(text).toContain('\njvm_memory_pool_bytes_used{pool="old"} 9\n');
  expect(text).toContain('\njvm_gc_collection_seconds_count{gc="minor"} 4\n');
});
