import { ConsulClient } from './consul-client.ts';

const KEYS = ['d/a/1', 'd/a/2', 'd/b/1', 'd/b/2'];
export const CONSUL_SCOPES = [...KEYS, 'd/', 'd/a/', 'd/b/'];

/** Reads, writes and deletes Consul's keys, alone and in transactions. */
export class ConsulDataClient extends ConsulClient {
  protected act(): void {
    const { stream } = this.context;
    const [key, scope] = [stream.pick(KEYS), stream.pick(CONSUL_SCOPES)];
    const act = stream.pick(['put', 'put', 'cas', 'txn', 'delete', 'read', 'read', 'read']);
    if (act === 'put') this.#write(`PUT kv/${key}`, this.unique());
    else if (act === 'delete') {
      this.ask(`DELETE kv/${scope}${scope.endsWith('/') ? '?recurse' : ''}`, '', () => this.done());
    } else if (act === 'read') {
      this.read(scope, stream.pick(['', 'consistent', 'stale']), () => this.done());
    } else {
      this.read(key, 'stale', (entries) => {
        const index = entries?.[0]?.ModifyIndex ?? 0;
        const value = `${this.unique()}if:${key}:${index}`;
        if (act === 'cas') this.#write(`PUT kv/${key}?cas=${index}`, value);
        else this.#transact(key, index, value);
      });
    }
  }

  /** If the condition fails, the write before it must be rolled back. */
  #transact(Key: string, Index: number, value: string): void {
    const Value = btoa(value);
    const other = this.context.stream.pick(KEYS.filter((key) => key !== Key));
    const operations = [
      { Verb: 'set', Key: other, Value },
      { Verb: 'cas', Key, Index, Value },
    ];
    this.#write('PUT txn', value, JSON.stringify(operations.map((KV) => ({ KV }))));
  }

  #write(line: string, value: string, body = value): void {
    this.ask(line, body, (answer) => {
      if (answer !== undefined) {
        const isDone = answer.status === 200 && answer.text !== 'false';
        this.context.oracle.consul!.keys.wrote(value, isDone);
        this.count(`consul write ${isDone ? 'done' : 'refused'}`);
      }
      this.done();
    });
  }
}
