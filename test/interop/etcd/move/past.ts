// A real etcd cluster that lives through changes of members, restores and upgrades, and then moves.
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { BIN, Member } from '../../../support/cluster.ts';
import { Server } from '../../../support/launcher.ts';
import { freePort } from '../../../support/ports.ts';
import { TOOLS } from '../../../support/tools.ts';
import { until } from '../../../support/until.ts';
import { ETCD, ETCD_NEWEST, ETCDCTL } from '../../etcd-targets.ts';
import { type Ran, run, snapshot } from './members.ts';

/** In the order of an upgrade. `.ci/install-clients long` builds those in the middle. */
export const VERSIONS = {
  '3.4': ETCD!,
  '3.5.16': join(TOOLS, 'etcd-v3.5.16'),
  '3.5.37': join(TOOLS, 'etcd-v3.5.37'),
  '3.6': join(TOOLS, 'etcd-v3.6.18'),
  '3.7': ETCD_NEWEST!,
};
export type Version = keyof typeof VERSIONS;

export interface Node {
  name: string;
  peer: string;
  /** Its --initial-cluster, which is never brought up to date, as on real servers. */
  initial: string[];
  readonly port: number;
  readonly directory: string;
  server?: Server;
}

// biome-ignore lint/suspicious/noExplicitAny: the gateway's answers have many shapes.
type Json = any;

const ROOT = { name: 'root', password: 'hush' };
const PATIENCE_MS = 120_000;
export const base64 = (text: string): string => Buffer.from(text).toString('base64');
const newUrl = async (): Promise<string> => `http://127.0.0.1:${await freePort()}`;

export class Past {
  nodes: Node[] = [];
  version: Version;
  isAuthEnabled = false;
  readonly #flags: readonly string[];
  readonly #directory = fs.mkdtempSync(join(tmpdir(), 'lockstep-past-'));
  readonly #moved: Member[] = [];
  #names = 0;

  constructor(version: Version, flags: readonly string[] = []) {
    this.version = version;
    this.#flags = ['--bcrypt-cost=4', '--strict-reconfig-check=false', ...flags];
  }

  /** One request to the JSON gateway, as root unless `token` is given. A refusal has a `code`. */
  async ask(path: string, body: object = {}, node = this.nodes[0]!, token?: string): Promise<Json> {
    const asRoot = token === undefined && this.isAuthEnabled;
    const given = asRoot ? (await this.ask('auth/authenticate', ROOT, node, '')).token : token;
    const response = await fetch(`http://127.0.0.1:${node.port}/v3/${path}`, {
      method: 'POST',
      body: JSON.stringify(body),
      headers: { connection: 'close', ...(given && { authorization: given }) },
      signal: AbortSignal.timeout(30_000),
    });
    return response.json();
  }

  /** Repeats the request at each member in turn, until it succeeds or fails with `done`. */
  async must(path: string, body: object = {}, done?: RegExp, nodes = this.nodes): Promise<Json> {
    let [answer, turn]: [Json, number] = [undefined, 0];
    const succeeds = async (): Promise<boolean> => {
      const node = nodes[turn++ % nodes.length];
      answer = await this.ask(path, body, node).catch(({ message }) => ({ code: 14, message }));
      return answer.code === undefined || done?.test(answer.message) === true;
    };
    await until(succeeds, PATIENCE_MS, () => `${path}: ${JSON.stringify(answer)}`);
    return answer;
  }

  put(key: string, value = '', lease = '0'): Promise<Json> {
    return this.must('kv/put', { key: base64(key), value: base64(value), lease });
  }

  async enableAuth(): Promise<void> {
    await this.must('auth/role/add', { name: 'root' }, /exists/);
    await this.must('auth/user/add', ROOT, /exists/);
    await this.must('auth/user/grant', { user: 'root', role: 'root' });
    await this.must('auth/enable');
    this.isAuthEnabled = true;
  }

  async bootstrap(count: number): Promise<void> {
    await this.#newCluster(count);
    await this.start();
  }

  async start(): Promise<void> {
    for (const node of this.nodes) this.#start(node);
    await this.settle();
    const wanted = `"etcdcluster":"${this.version.slice(0, 3)}`;
    for (const { port } of this.nodes) {
      const shown = async () => (await fetch(`http://127.0.0.1:${port}/version`)).text();
      await until(async () => (await shown()).includes(wanted), PATIENCE_MS);
    }
  }

  /** Until every member has applied all that is committed. */
  async settle(): Promise<void> {
    for (const node of this.nodes) {
      await this.must('kv/range', { key: base64('any') }, undefined, [node]);
    }
  }

  async stop(signal: NodeJS.Signals = 'SIGTERM', nodes = this.nodes): Promise<void> {
    await Promise.all(nodes.map(({ server }) => server?.halt(signal)));
    await Promise.all(nodes.map(({ server }) => server?.stop()));
  }

  async add(isLearner: boolean): Promise<void> {
    const node = await this.#newNode();
    await this.must('cluster/member/add', { peerURLs: [node.peer], isLearner }, /already exists/);
    // A new voter can be needed for the quorum, and so for the login that a list of members needs.
    const ID = isLearner && (await this.#idOf(node));
    node.initial = [this.#listOf([...this.nodes, node]), '--initial-cluster-state=existing'];
    this.#start(node);
    this.nodes.push(node);
    if (isLearner)
      await this.must('cluster/member/promote', { ID }, /only promote a learner member$/);
    await this.settle();
  }

  /** etcd logs an addition before it refuses it. No member that is accepted here ever starts. */
  async addInVain(): Promise<void> {
    await this.must('cluster/member/add', { peerURLs: [this.nodes[0]!.peer] }, /already exists/);
    const [peer, second] = [await newUrl(), await newUrl()];
    await this.must('cluster/member/add', { peerURLs: [peer], isLearner: true }, /already exists/);
    await this.must('cluster/member/add', { peerURLs: [second], isLearner: true }, /too many/);
    await this.must('cluster/member/remove', { ID: await this.#idOf({ peer }) }, /not found/);
    await this.settle();
  }

  async remove(node: Node): Promise<void> {
    const ID = await this.#idOf(node);
    const others = this.nodes.filter((other) => other !== node);
    await this.must('cluster/member/remove', { ID }, /not found/, others);
    await this.stop('SIGKILL', [node]);
    this.nodes = others;
    await this.settle();
  }

  /** Gives the member another peer URL and another name. */
  async renumber(node: Node): Promise<void> {
    const [ID, peer] = [await this.#idOf(node), await newUrl()];
    await this.must('cluster/member/update', { ID, peerURLs: [peer] });
    await this.stop('SIGTERM', [node]);
    Object.assign(node, { peer, name: `n${++this.#names}` });
    this.#start(node);
    await this.settle();
  }

  /** As after a disaster: a snapshot is restored onto new servers. */
  async restore(count: number, flags: string[] = []): Promise<void> {
    const file = join(this.#directory, 'backup.db');
    const user = this.isAuthEnabled ? [`--user=${ROOT.name}:${ROOT.password}`] : [];
    const from = [`--endpoints=127.0.0.1:${this.nodes[0]!.port}`, ...user];
    succeed(await run(ETCDCTL!, [...from, 'snapshot', 'save', file]));
    await this.stop('SIGKILL');
    await this.#newCluster(count);
    const tool = VERSIONS[this.version].replace(/etcd(-v[^/]*)$/, 'etcdutl$1');
    for (const node of this.nodes) {
      const words = ['snapshot', 'restore', file, ...this.#identityOf(node), ...flags];
      succeed(await run(this.version === '3.4' ? ETCDCTL! : tool, words));
    }
    await this.start();
  }

  async upgrade(version: Version): Promise<void> {
    await this.stop();
    this.version = version;
    await this.start();
  }

  /** Leaves the start of a record at the end of a stopped member's log, as a power cut does. */
  tear({ directory }: Node): void {
    const wal = join(directory, 'member/wal');
    const name = fs.readdirSync(wal).findLast((one) => one.endsWith('.wal'))!;
    const file = fs.openSync(join(wal, name), 'r+');
    const length = Buffer.alloc(8);
    let at = 0;
    while (fs.readSync(file, length, 0, 8, at) === 8 && length.readUInt32LE() > 0) {
      at += 8 + length.readUInt32LE() + (length[7]! & 7);
    }
    length.writeUInt32LE(4096);
    fs.writeSync(file, Buffer.concat([length, Buffer.from('cut off!')]), 0, 16, at);
    fs.closeSync(file);
  }

  /** The guide's step 2, on every server. */
  async restoreAll(): Promise<Ran[]> {
    const results = [];
    for (const { directory } of this.nodes) results.push(await snapshot('restore', directory));
    return results;
  }

  /** With etcd's flags, so that `ask` reaches Lockstep from now on. */
  async startLockstep(): Promise<void> {
    for (const node of this.nodes) {
      const admin = await freePort();
      const own = ['--listen-redis=none', '--listen-zookeeper=none'];
      const args = [...this.#flagsOf(node), ...own, `--listen-admin=127.0.0.1:${admin}`];
      const ports = { peer: 0, etcd: node.port, zookeeper: 0, redis: 0, admin };
      const member = Object.assign(new Member(node.name, ports, args), { main: BIN });
      this.#moved.push(member);
      member.start();
    }
    const output = () => this.#moved.map((member) => member.output).join('\n');
    for (const member of this.#moved) await until(() => member.healthy(), PATIENCE_MS, output);
    await this.settle();
  }

  async members(): Promise<Json[]> {
    const { members } = await this.must('cluster/member/list');
    return members.sort((a: Json, b: Json) => a.ID.localeCompare(b.ID));
  }

  async end(): Promise<void> {
    await Promise.all([this.stop('SIGKILL'), ...this.#moved.map((member) => member.stop())]);
    fs.rmSync(this.#directory, { recursive: true, force: true });
  }

  async #idOf({ peer }: Pick<Node, 'peer'>): Promise<string> {
    let id: string | undefined;
    await until(async () => {
      id = (await this.members()).find(({ peerURLs }) => peerURLs.includes(peer))?.ID;
      return id !== undefined;
    }, PATIENCE_MS);
    return id!;
  }

  async #newNode(): Promise<Node> {
    const name = `n${++this.#names}`;
    const port = await freePort();
    return {
      name,
      port,
      peer: await newUrl(),
      initial: [],
      directory: join(this.#directory, name),
    };
  }

  async #newCluster(count: number): Promise<void> {
    this.nodes = await Promise.all(Array.from({ length: count }, () => this.#newNode()));
    for (const node of this.nodes) node.initial = [this.#listOf(this.nodes)];
  }

  #listOf(nodes: readonly Node[]): string {
    return `--initial-cluster=${nodes.map(({ name, peer }) => `${name}=${peer}`).join()}`;
  }

  #identityOf({ name, directory, peer, initial }: Node): string[] {
    const own = [`--name=${name}`, `--data-dir=${directory}`];
    return [...own, `--initial-advertise-peer-urls=${peer}`, ...initial];
  }

  #flagsOf(node: Node): string[] {
    const client = `http://127.0.0.1:${node.port}`;
    const urls = [`--listen-client-urls=${client}`, `--advertise-client-urls=${client}`];
    return [...this.#identityOf(node), `--listen-peer-urls=${node.peer}`, ...urls, ...this.#flags];
  }

  #start(node: Node): void {
    const command = [VERSIONS[this.version], ...this.#flagsOf(node)];
    node.server = new Server(() => ({ command })).start();
  }
}

function succeed({ ok, output }: Ran): void {
  if (!ok) throw new Error(output);
}
