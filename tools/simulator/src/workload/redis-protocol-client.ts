import type { Invocation } from '../invariants/real-time.ts';
import { REDIS } from '../invariants/registers.ts';
import { ConnectedClient } from './protocol-client.ts';
import { RedisConnection, RespError, type RespReply, type RespValue } from './redis-connection.ts';
import { SCRIPTS } from './scripts.ts';

export abstract class RedisProtocolClient extends ConnectedClient<RedisConnection> {
  /** Closing the connection ends its SESSION locks. */
  override release(): void {
    this.leave();
  }

  protected connected(): RedisConnection | undefined {
    if (this.connection?.isOpen === true) return this.connection;
    const { members, stream, world, name } = this.context;
    const adapters = members.pick(stream, false);
    if (adapters === undefined) return undefined;
    const connection = new RedisConnection(adapters, {
      closed: () => {
        if (this.connection === connection) this.connection = undefined;
        this.disconnected();
      },
      surplus: () => world.fail('AnsweredOnce', `${name} gets a reply to no request`),
    });
    this.connection = connection;
    this.witness = { name, seen: -1 };
    return connection;
  }

  /** Closes the connection. Pending requests get no callback. */
  protected leave(): void {
    this.connection?.close();
    this.connection = undefined;
  }

  protected invoke(): Invocation {
    return this.context.oracle.promises.realTime.invoke();
  }

  /** An acknowledged write must be in the history. Refused writes are not checked. */
  protected checkWrite(key: string, text: string, invoked: Invocation, value: RespValue): void {
    if (value === null || value instanceof RespError) return;
    this.context.oracle.promises.realTime.wrote(this.witness, REDIS, key, text, invoked);
  }

  protected checkRead(key: string, invoked: Invocation, value: RespValue): void {
    if (value instanceof RespError) return;
    const text = value === null ? undefined : String(value);
    this.context.oracle.promises.realTime.read(this.witness, REDIS, key, text, invoked);
  }

  /** Runs a random script, and calls `done` after the reply. */
  protected script(connection: RedisConnection): void {
    const { stream } = this.context;
    const { name, text, branches } = stream.pick(SCRIPTS);
    const key = `x${stream.below(4)}`;
    const words = Array.from({ length: 2 + stream.below(8) }, () => `w${stream.below(30)}`);
    const keys = ['2', key, `y${stream.below(3)}`];
    connection.ask(['EVAL', text, ...keys, this.unique(), ...words], (value) => {
      // Sets need feature level 2, which a new cluster may not have reached.
      const isEarly = value instanceof RespError && value.text.startsWith('ERR Unknown Redis');
      if (value instanceof RespError && !isOperating(value) && !isEarly) {
        this.context.world.fail('ScriptRuns', `${name}: ${value.text}`);
      } else if (value !== undefined && !isEarly) {
        this.count(branches ? `script ${name}: branch ${value}` : `script ${name}`);
      }
      this.done();
    });
  }
}

/** Errors that any command may get during faults. The command has not taken effect. */
export function isOperating({ text }: RespError): boolean {
  return /^(CLUSTERDOWN|TRYAGAIN|LOADING|ERR the request was held up)/.test(text);
}

interface Request {
  readonly words: readonly string[];
  readonly reply: RespReply;
}

/** Strings, counters, expiry, transactions and scripts, pipelined. */
export class RedisDataClient extends RedisProtocolClient {
  protected use(connection: RedisConnection): void {
    const { stream, settings } = this.context;
    const draw = stream.below(100);
    if (draw < 60) this.#pipeline(connection, 1 + stream.below(settings.pipeline));
    else if (draw < 70) this.#transaction(connection);
    else if (draw < 80) this.#compareAndSet(connection);
    else if (draw < 97) this.script(connection);
    else {
      this.leave();
      this.done();
    }
  }

  #key(): string {
    return `r${this.context.stream.below(8)}`;
  }

  #counter(): string {
    return `n${this.context.stream.below(3)}`;
  }

  #pipeline(connection: RedisConnection, length: number): void {
    let left = length;
    const requests = Array.from({ length }, () => {
      const { words, reply } = this.#request();
      const told: RespReply = (value) => {
        reply(value);
        left -= 1;
        if (left === 0) this.done();
      };
      return { words, reply: told };
    });
    connection.pipeline(requests);
  }

  #request(): Request {
    const { stream } = this.context;
    const draw = stream.below(100);
    const invoked = this.invoke();
    const key = this.#key();
    const text = this.unique();
    if (draw < 35) return this.#write(['SET', key, text], key, text, invoked);
    if (draw < 42) {
      const ttl = String(stream.between(50, 2000));
      return this.#write(['SET', key, text, 'PX', ttl], key, text, invoked);
    }
    if (draw < 62) return this.#read(key, invoked);
    if (draw < 80) return this.#increment(invoked);
    const other = [
      ['DEL', key],
      ['PEXPIRE', key, '300'],
      ['PUBLISH', 'news', text],
      ['PTTL', key],
      ['PERSIST', key],
      ['RANDOMKEY'],
      ['SCAN', '0', 'COUNT', '4'],
      ['TIME'],
    ];
    return { words: other[stream.below(other.length)]!, reply: () => {} };
  }

  #write(words: readonly string[], key: string, text: string, invoked: Invocation): Request {
    const reply: RespReply = (value) => {
      if (value !== undefined) this.checkWrite(key, text, invoked, value);
    };
    return { words, reply };
  }

  #read(key: string, invoked: Invocation): Request {
    const reply: RespReply = (value) => {
      if (value !== undefined) this.checkRead(key, invoked, value);
    };
    return { words: ['GET', key], reply };
  }

  #increment(invoked: Invocation): Request {
    const key = this.#counter();
    const reply: RespReply = (value) => {
      if (typeof value === 'number') this.checkWrite(key, String(value), invoked, value);
    };
    return { words: ['INCR', key], reply };
  }

  #transaction(connection: RedisConnection): void {
    const [counter, key, text] = [this.#counter(), this.#key(), this.unique()];
    const invoked = this.invoke();
    const queued: RespReply = () => {};
    const { realTime } = this.context.oracle.promises;
    connection.pipeline([
      { words: ['MULTI'], reply: queued },
      { words: ['INCR', counter], reply: queued },
      { words: ['SET', key, text], reply: queued },
      { words: ['GET', key], reply: queued },
      {
        words: ['EXEC'],
        reply: (value) => {
          if (Array.isArray(value)) {
            const [number, , read] = value as readonly RespValue[];
            const one = realTime.wrote(this.witness, REDIS, counter, String(number), invoked);
            const two = realTime.wrote(this.witness, REDIS, key, text, invoked);
            if (read !== text || one?.ordinal !== two?.ordinal) this.#torn(`${read} of ${text}`);
          }
          this.done();
        },
      },
    ]);
  }

  #torn(what: string): void {
    this.context.world.fail('TransactionAtomic', `${this.context.name}: EXEC is torn, ${what}`);
  }

  /** EXEC must replace the value that was read after WATCH. */
  #compareAndSet(connection: RedisConnection): void {
    const [key, text] = [this.#key(), this.unique()];
    const invoked = this.invoke();
    let watches = false;
    connection.pipeline([
      {
        words: ['WATCH', key],
        reply: (value) => {
          watches = value === 'OK';
        },
      },
      {
        words: ['GET', key],
        reply: (value) => {
          if (!watches || value === undefined || value instanceof RespError) {
            this.done();
            return;
          }
          this.checkRead(key, invoked, value);
          this.later(this.context.stream.exponential(20), () => this.#set(key, text, value));
        },
      },
    ]);
    this.count('redis compare-and-set');
  }

  #set(key: string, text: string, before: RespValue): void {
    const { connection } = this;
    const invoked = this.invoke();
    if (connection?.isOpen !== true) {
      this.done();
      return;
    }
    const exec: RespReply = (value) => {
      if (Array.isArray(value)) this.#checkReplaced(key, text, before, invoked);
      this.done();
    };
    connection.pipeline([
      { words: ['MULTI'], reply: () => {} },
      { words: ['SET', key, text], reply: () => {} },
      { words: ['EXEC'], reply: exec },
    ]);
  }

  #checkReplaced(key: string, text: string, before: RespValue, invoked: Invocation): void {
    const { realTime, registers } = this.context.oracle.promises;
    const version = realTime.wrote(this.witness, REDIS, key, text, invoked);
    if (version === undefined) return;
    const versions = registers.of(REDIS, key);
    const replaced = versions[versions.indexOf(version) - 1]?.text ?? null;
    if (replaced === before) return;
    const what = `EXEC replaced ${replaced}, WATCH had seen ${before}`;
    this.context.world.fail('CompareAndSet', `${this.context.name}: ${key}: ${what}`);
  }
}

export class RedisScriptClient extends RedisProtocolClient {
  protected use(connection: RedisConnection): void {
    this.script(connection);
  }
}
