import { explainFailure } from '../client/connection-failure.ts';
import {
  type ConsulClient,
  checkIsConsul,
  describeAnswer,
  fitsInPath,
  keyPath,
} from '../client/consul-client.ts';
import type { HttpAnswer } from '../client/http-client.ts';
import type { ConsulEntry } from './consul-entries.ts';

/** The outcome for one key. The report prints `leftOut` after the word "keys". */
export type Written = 'imported' | 'there' | { readonly leftOut: string };

interface Operation {
  readonly key: string;
  readonly json: string;
}

/** Consul's own transaction limits, so that the same command can copy keys back to Consul. */
const OPERATIONS_MAX = 64;
const BODY_BYTES_MAX = 512 * 1024;

/** Writes keys to a member's Consul port, many in one transaction. */
export class ConsulTarget {
  readonly #client: ConsulClient;
  readonly #replace: boolean;
  readonly #report: (key: string, written: Written) => void;
  #batch: Operation[] = [];
  #batchBytes = 1;

  constructor(
    client: ConsulClient,
    replace: boolean,
    report: (key: string, written: Written) => void,
  ) {
    this.#client = client;
    this.#replace = replace;
    this.#report = report;
  }

  async connect(): Promise<void> {
    await checkIsConsul(this.#client).catch((error) => this.#fail(error));
  }

  /** The key may stay in the batch until `flush`. */
  async write(entry: ConsulEntry): Promise<void> {
    const { key, value, flags } = entry;
    // Without an index, `cas` writes only a key that is absent.
    const fields = JSON.stringify({ Verb: this.#replace ? 'set' : 'cas', Key: key, Value: value });
    const json = `{"KV":${fields.slice(0, -1)},"Flags":${flags}}}`;
    const bytes = Buffer.byteLength(json) + 1;
    if (bytes >= BODY_BYTES_MAX) return this.#report(key, await this.#writeLarge(entry));
    if (this.#batch.length === OPERATIONS_MAX || this.#batchBytes + bytes > BODY_BYTES_MAX) {
      await this.flush();
    }
    this.#batch.push({ key, json });
    this.#batchBytes += bytes;
  }

  async flush(): Promise<void> {
    let batch = this.#batch;
    this.#batch = [];
    this.#batchBytes = 1;
    // A failed transaction names the operations that failed. The others are sent again.
    while (batch.length > 0) {
      const answer = await this.#put('txn', `[${batch.map(({ json }) => json).join()}]`);
      if (answer.status === 200) break;
      const errors = errorsOf(answer);
      const rest = batch.filter((_, i) => !errors.has(i));
      if (rest.length === batch.length || isDenied(answer)) this.#refuse(answer);
      for (const [i, { key }] of batch.entries()) {
        const what = errors.get(i);
        if (what !== undefined) this.#report(key, outcomeOf(what));
      }
      batch = rest;
    }
    for (const { key } of batch) this.#report(key, 'imported');
  }

  /** In base64, a value of the largest size does not fit into a transaction. */
  async #writeLarge({ key, value, flags }: ConsulEntry): Promise<Written> {
    const body = Buffer.from(value, 'base64');
    if (body.length > BODY_BYTES_MAX) return { leftOut: 'with a value above 512 KiB' };
    if (!fitsInPath(key)) return { leftOut: 'with a large value and a name that no URL can hold' };
    const path = `${keyPath(key)}?flags=${flags}${this.#replace ? '' : '&cas=0'}`;
    const answer = await this.#put(path, body);
    if (answer.status !== 200) this.#refuse(answer);
    return answer.text.trim() === 'true' ? 'imported' : 'there';
  }

  #put(path: string, body: string | Buffer): Promise<HttpAnswer> {
    return this.#client.ask(path, { body }).catch((error) => this.#fail(error));
  }

  #refuse(answer: HttpAnswer): never {
    const why = isDenied(answer)
      ? `${this.#client.hasToken ? 'it refused the token' : 'it requires a token'}; ` +
        "pass the member's token with --consul-token-file"
      : describeAnswer(answer);
    this.#fail(new Error(why));
  }

  #fail(cause: unknown): never {
    const why = explainFailure(cause, this.#client.isSecure, 'https://');
    const advice = why === 'ECONNREFUSED' ? ', start the member with --listen-consul' : '';
    throw new Error(`cannot write to ${this.#client.name}: ${why}${advice}`, { cause });
  }
}

const isDenied = ({ status, text }: HttpAnswer): boolean =>
  status === 403 || text.includes('"What":"Permission denied');

function errorsOf({ status, text }: HttpAnswer): Map<number, string> {
  if (status !== 409 || !text.startsWith('{')) return new Map();
  const { Errors } = JSON.parse(text) as { Errors?: { OpIndex: number; What: string }[] };
  return new Map(Errors?.map(({ OpIndex, What }) => [OpIndex, What]));
}

/** The reason leaves out the key's name, so that the report groups keys by it. */
const outcomeOf = (what: string): Written =>
  what.endsWith('index is stale')
    ? 'there'
    : { leftOut: `that the member refused (${what.replace(/ ?".*"/s, '')})` };
