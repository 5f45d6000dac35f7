/**
 * Three clients of node-zookeeper-client take turns under one lock: MEMBERS ROUNDS. Says `held …`
 * of each turn, `half` when half of them are done, and `ok` when all sessions have lived on.
 */
import assert from 'node:assert/strict';
import zookeeper, { type Client, type Stat } from 'node-zookeeper-client';

const [members = '', roundsText] = process.argv.slice(2);
const ROUNDS = Number(roundsText);
const ROOT = `/node-${Date.now()}`;
const LOCK = `${ROOT}/lock`;
const NOTHING = Buffer.alloc(0);
const { PERSISTENT, EPHEMERAL, EPHEMERAL_SEQUENTIAL } = zookeeper.CreateMode;
const CONNECTION_LOSS = -4;
const NO_NODE = -101;

const now = (): number => Math.round(performance.now() * 1e6);
const codeOf = (error: unknown): unknown => (error as { code?: number }).code;

const call = <T>(ask: (done: (error: Error | null, value: T) => void) => void): Promise<T> =>
  new Promise((resolve, reject) => ask((error, value) => (error ? reject(error) : resolve(value))));

/** A lost connection is no answer: the library is on its way to another member. */
async function answered<T>(step: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await step();
    } catch (error) {
      if (codeOf(error) !== CONNECTION_LOSS) throw error;
    }
  }
}

const create = (client: Client, path: string, mode: number) =>
  call<string>((done) => client.create(path, NOTHING, mode, done));
const statOf = (client: Client, path: string, watcher?: () => void) =>
  answered(() => call<Stat | null>((done) => client.exists(path, watcher, done)));

/** Finds its node again by the prefix when the answer to its creation was lost. */
async function acquire(client: Client, prefix: string): Promise<string> {
  for (;;) {
    const line = await call<string[]>((done) => client.getChildren(LOCK, done));
    line.sort((a, b) => Number(a.slice(-10)) - Number(b.slice(-10)));
    const at = line.findIndex((name) => name.startsWith(prefix));
    if (at === 0) return `${LOCK}/${line[0]}`;
    if (at === -1) await create(client, `${LOCK}/${prefix}`, EPHEMERAL_SEQUENTIAL);
    else {
      await new Promise<void>((gone, failed) => {
        statOf(client, `${LOCK}/${line[at - 1]}`, gone).then((stat) => stat ?? gone(), failed);
      });
    }
  }
}

let begun = 0;
async function work(client: Client, id: number): Promise<void> {
  for (let round = 0; round < ROUNDS; round++) {
    if (++begun === Math.floor((ROUNDS * 3) / 2)) console.log('half');
    const asked = now();
    const node = await answered(() => acquire(client, `${id}-${round}-`));
    const got = now();
    const token = (await statOf(client, node))!.czxid.readBigInt64BE();
    console.log(`held ${node} ${token} ${asked} ${got} ${now()}`);
    await answered(() => call<void>((done) => client.remove(node, done))).catch((error) =>
      assert.equal(codeOf(error), NO_NODE),
    );
  }
  const mine = await statOf(client, `${ROOT}/mine-${id}`);
  assert.deepEqual(mine?.ephemeralOwner, client.getSessionId());
  client.close();
}

const clients = [0, 1, 2].map(() => zookeeper.createClient(members, { sessionTimeout: 20_000 }));
for (const client of clients) {
  await new Promise<void>((resolve) => {
    client.once('connected', resolve);
    client.connect();
  });
}
for (const path of [ROOT, LOCK]) await create(clients[0]!, path, PERSISTENT);
await Promise.all(clients.map((client, id) => create(client, `${ROOT}/mine-${id}`, EPHEMERAL)));
await Promise.all(clients.map(work));
console.log('ok');
