import type { Member } from '../../support/cluster.ts';
import { Etcd } from '../../support/etcd.ts';
import { RawClient } from '../../support/redis.ts';
import { ZooKeeper } from '../../support/zookeeper.ts';

/** Stores a command's reply, so that the state hash covers it. */
const STORE_REPLY = `local reply = redis.pcall(unpack(ARGV))
if type(reply) == 'table' then reply = reply.err or reply.ok or #reply end
redis.call('set', KEYS[1], tostring(reply))`;

/**
 * Clients of all protocols at one old member. The same workload runs on every release, so a
 * refusal is no failure. With DEBUG=1, each reply is printed.
 */
export class Session {
  readonly level: number;
  readonly etcd: Etcd;
  redis!: RawClient;
  zookeeper!: ZooKeeper;
  readonly #member: Member;
  readonly #consulPort: number;
  readonly #clients: RawClient[] = [];

  private constructor(member: Member, consulPort: number, level: number) {
    this.level = level;
    this.etcd = new Etcd(member.ports.etcd);
    this.#member = member;
    this.#consulPort = consulPort;
  }

  static async open(member: Member, consulPort: number, level: number): Promise<Session> {
    const session = new Session(member, consulPort, level);
    session.redis = await session.connect();
    session.zookeeper = await ZooKeeper.attach(member.ports.zookeeper, 40_000);
    return session;
  }

  /** Another Redis connection. It sends `lines` without waiting for replies. */
  async connect(...lines: string[]): Promise<RawClient> {
    const client = await RawClient.open(this.#member.ports.redis);
    this.#clients.push(client);
    for (const line of lines) client.send(...line.split(' '));
    return client;
  }

  async call(words: string[], client = this.redis): Promise<string> {
    return shown(words.join(' '), await client.call(...words));
  }

  /** Redis commands, one to a line. */
  async plain(lines: string, client = this.redis): Promise<void> {
    for (const line of lines.trim().split('\n')) await this.call(line.trim().split(' '), client);
  }

  /** The same, each in a script that stores its reply. */
  async scripted(lines: string, client = this.redis, key = 'reply'): Promise<void> {
    for (const line of lines.trim().split('\n'))
      await this.call(['EVAL', STORE_REPLY, '1', key, ...line.trim().split(' ')], client);
  }

  script(source: string, ...words: string[]): Promise<string> {
    return this.call(['EVAL', source, ...(words.length > 0 ? words : ['0'])]);
  }

  admin(path: string, body: object) {
    return request('POST', `${this.#member.ports.admin}${path}`, body);
  }

  option(name: string, value: unknown) {
    return this.admin('/options', { name, value });
  }

  consul(method: string, path: string, body?: unknown) {
    return request(method, `${this.#consulPort}/v1/${path}`, body);
  }

  close(): void {
    for (const client of [this.etcd, this.zookeeper, ...this.#clients]) client.close();
  }
}

export function shown<T>(asked: string, reply: T): T {
  const text = `${asked.slice(-90)} -> ${reply}`.replace(/\s+/g, ' ');
  if (process.env.DEBUG) console.log(text.slice(0, 260));
  return reply;
}

async function request(method: string, where: string, body?: unknown) {
  const headers = { 'content-type': 'application/json' };
  const init = { method, headers, body: JSON.stringify(body) };
  const text = await (await fetch(`http://127.0.0.1:${where}`, init)).text();
  shown(`${where} ${init.body}`, text);
  return /^[[{]/.test(text) ? JSON.parse(text) : text;
}
