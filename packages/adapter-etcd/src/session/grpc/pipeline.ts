// Many transactions on one stream, which spares `@lockstep/client` an HTTP/2 stream for each.
// Every one runs as a call of KV.Txn, with that call's authorization, limits and metrics.
import { asBuffer } from '@lockstep/model';
import type { EtcdServer } from '../../local/server.ts';
import { type Call, type RpcError, rpcError, type StreamCall } from '../../wire/call.ts';
import type { ClientConnection } from '../../wire/connection.ts';
import type { Envelope } from '../../wire/pipeline.ts';
import { reportLimit } from '../limit-errors.ts';
import { PREFIX_BYTES } from '../message-stream.ts';
import { REFUSALS, SMALL_RESPONSE_BYTES } from './status.ts';

export const PIPELINE_REQUEST_BYTES_MAX = 16_384;
/** The stream is not read while this many transactions have no reply that has left the member. */
const OPEN_CALLS_MAX = 256;
const CALL_BYTES = 1024;
/** An expiry deletes all keys of a lease in one step. */
const KEYS_PER_LEASE = 1024;
/** For an etcd user, each put and each renewal checks the permission for all keys of the lease. */
const KEYS_PER_CHECKED_LEASE = 64;

/** What a unary method needs of its call. */
export interface UnaryCall extends Call {
  readonly connection: ClientConnection;
  /** Sends the only response and ends the call. `frame` has the prefix, and `rest` follows it. */
  answer(frame: Uint8Array, rest?: readonly Buffer[]): void;
  end(error?: RpcError): void;
}

export interface ResponseMemory {
  /** Charges a large response until the returned function is called. Undefined if no room. */
  holdResponse(bytes: number): (() => void) | undefined;
}

interface UnaryMethod {
  decode(message: Buffer): unknown;
  run(call: UnaryCall, request: unknown): void;
}

export class Pipeline {
  readonly stream: StreamCall<Envelope, Envelope>;
  readonly connection: ClientConnection;
  readonly memory: ResponseMemory;
  readonly #server: EtcdServer;
  readonly #txn: UnaryMethod;
  /** With the memory that each is charged. */
  readonly #open = new Map<PipelinedCall, number>();
  #isHalfClosed = false;

  constructor(
    server: EtcdServer,
    txn: UnaryMethod,
    stream: StreamCall<Envelope, Envelope>,
    memory: ResponseMemory,
  ) {
    this.memory = memory;
    this.stream = stream;
    this.connection = server.connectionOf(stream);
    this.#server = server;
    this.#txn = txn;
    stream.onRequest((request) => this.#run(request));
    stream.onHalfClose(() => {
      this.#isHalfClosed = true;
      if (this.#open.size === 0) stream.end();
    });
    stream.onCancelled(() => {
      for (const call of this.#open.keys()) this.#close(call);
    });
    stream.send({ id: 0, keysPerLease: this.keysPerLease });
  }

  get keysPerLease(): number {
    return this.#server.identity.enabled ? KEYS_PER_CHECKED_LEASE : KEYS_PER_LEASE;
  }

  reply(call: PipelinedCall, response: Envelope): void {
    response.keysPerLease = this.keysPerLease;
    this.stream.send(response, () => this.#close(call));
  }

  #run({ id, txn = new Uint8Array() }: Envelope): void {
    const call = new PipelinedCall(this, id);
    this.#open.set(call, CALL_BYTES + txn.length);
    this.connection.callBytes += CALL_BYTES + txn.length;
    if (this.#open.size >= OPEN_CALLS_MAX) this.stream.pause();
    let request: unknown;
    try {
      request = this.#txn.decode(asBuffer(txn));
    } catch {
      call.end(REFUSALS.notDecoded);
      return;
    }
    this.#txn.run(call, request);
  }

  #close(call: PipelinedCall): void {
    this.connection.callBytes -= this.#open.get(call) ?? 0;
    this.#open.delete(call);
    call.closed();
    if (this.stream.cancelled) return;
    if (this.#isHalfClosed && this.#open.size === 0) this.stream.end();
    else if (this.#open.size <= OPEN_CALLS_MAX / 2) this.stream.resume();
  }
}

class PipelinedCall implements UnaryCall {
  readonly connection: ClientConnection;
  readonly #pipeline: Pipeline;
  readonly #id: number;
  #listeners: (() => void)[] | undefined;
  #isAnswered = false;

  constructor(pipeline: Pipeline, id: number) {
    this.connection = pipeline.connection;
    this.#pipeline = pipeline;
    this.#id = id;
  }

  get cancelled(): boolean {
    return this.#isAnswered || this.#pipeline.stream.cancelled;
  }

  get certificateName(): string | undefined {
    return this.#pipeline.stream.certificateName;
  }

  get trusted(): boolean | undefined {
    return this.#pipeline.stream.trusted;
  }

  get origin(): string | undefined {
    return this.#pipeline.stream.origin;
  }

  metadata(name: string): string | undefined {
    return this.#pipeline.stream.metadata(name);
  }

  onCancelled(listener: () => void): void {
    if (this.cancelled) listener();
    else this.#listeners = [...(this.#listeners ?? []), listener];
  }

  answer(frame: Uint8Array, rest?: readonly Buffer[]): void {
    const whole = rest ? Buffer.concat([frame, ...rest]) : frame;
    if (whole.length > SMALL_RESPONSE_BYTES) {
      const release = this.#pipeline.memory.holdResponse(whole.length);
      if (release === undefined) this.end(rpcError('TOO_MANY_REQUESTS'));
      else this.onCancelled(release);
    }
    this.#reply({ id: this.#id, txn: whole.subarray(PREFIX_BYTES) });
  }

  end(error?: RpcError): void {
    if (error !== undefined) reportLimit(error);
    this.#reply({ id: this.#id, ...error });
  }

  closed(): void {
    for (const listener of this.#listeners?.splice(0) ?? []) listener();
  }

  #reply(response: Envelope): void {
    if (this.cancelled) return;
    this.#isAnswered = true;
    this.#pipeline.reply(this, response);
  }
}
