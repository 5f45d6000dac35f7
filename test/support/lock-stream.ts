import { once } from 'node:events';
import WebSocket from 'ws';
import type { Lock, LockEvent, StreamMessage } from '../../packages/admin/src/api.ts';

/** A client of `/api/stream` that keeps the table of locks, as the console does. */
export class LockStreamClient {
  readonly socket: WebSocket;
  readonly messages: StreamMessage[] = [];
  readonly events: LockEvent[] = [];
  /** By protocol and name, with a space between. */
  readonly table: Map<string, Lock>;
  /** Resolves to the close code. */
  readonly closed: Promise<number>;
  /** The `since` of the next connection. */
  revision = 0;
  resumed: boolean | undefined;
  /** Whether the table has arrived. */
  isReady = false;

  private constructor(url: string, table: Map<string, Lock>) {
    this.table = table;
    this.socket = new WebSocket(url);
    this.socket.on('message', (data) => this.#receive(JSON.parse(data.toString())));
    this.closed = new Promise((resolve) => this.socket.once('close', resolve));
  }

  /** Resolves once the table is complete. Given a former client, it continues from that one. */
  static async open(port: number, query = '', former?: LockStreamClient) {
    const since = former === undefined ? '' : `&since=${former.revision}`;
    const url = `ws://127.0.0.1:${port}/api/stream?${query}${since}`;
    const client = new LockStreamClient(url, new Map(former?.table));
    await client.until(() => client.isReady);
    return client;
  }

  async until(holds: () => unknown): Promise<void> {
    while (!holds()) {
      const next = await Promise.race([once(this.socket, 'message'), this.closed]);
      if (typeof next === 'number') throw new Error(`the stream closed with ${next}`);
    }
  }

  async close(): Promise<void> {
    this.socket.close();
    await this.closed;
  }

  #receive(message: StreamMessage): void {
    this.messages.push(message);
    if ('revision' in message) this.revision = message.revision;
    if (message.type === 'hello') {
      this.resumed = this.isReady = message.resumed;
      if (!message.resumed) this.table.clear();
    }
    if (message.type !== 'locks' && message.type !== 'changes') return;
    for (const lock of message.locks) this.table.set(`${lock.protocol} ${lock.name}`, lock);
    if (message.type === 'locks') this.isReady = message.last;
    else {
      for (const { protocol, name } of message.removed) this.table.delete(`${protocol} ${name}`);
      this.events.push(...message.events);
    }
  }
}
