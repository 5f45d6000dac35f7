import { Client, Metadata } from '@grpc/grpc-js';
import { onAbort } from '../async/wait.ts';
import type { Method } from '../etcd.ts';
import type { Endpoint } from './endpoints.ts';
import type { Failure } from './failure.ts';

export type Outcome<Reply> = { readonly reply: Reply } | { readonly failure: Failure };

export interface Stream<Request> {
  write(request: Request): void;
  cancel(): void;
}

/**
 * One connection to one member. Each failover makes a new session, even to the same member,
 * because a dead TCP connection looks open for minutes.
 */
export class Session {
  readonly address: string;
  readonly #client: Client;
  readonly #metadata = new Metadata();
  readonly #calls = new Set<{ cancel(): void }>();
  readonly #retirement = new AbortController();
  #lastCall: { getPeer(): string } | undefined;

  constructor({ address, credentials, servername }: Endpoint, target = `dns:${address}`) {
    this.address = address;
    this.#client = new Client(target, credentials, {
      'grpc.default_authority': address,
      'grpc.use_local_subchannel_pool': 1,
      'grpc.max_receive_message_length': -1,
      'grpc.service_config_disable_resolution': 1,
      'grpc.enable_http_proxy': 0,
      'grpc.enable_channelz': 0,
      'grpc.enable_retries': 0,
      ...(servername !== undefined && { 'grpc.ssl_target_name_override': servername }),
    });
    // A member without a leader then refuses requests and ends streams, instead of stalling them.
    this.#metadata.set('hasleader', 'true');
  }

  /** Fires when new requests go to another session. Answers may still arrive on this one. */
  get retired(): AbortSignal {
    return this.#retirement.signal;
  }

  /** The `ip:port` that the session is connected to. Before that, gRPC gives its target. */
  get peer(): string | undefined {
    return this.#lastCall?.getPeer();
  }

  useToken(token: string): void {
    if (token !== '') this.#metadata.set('token', token);
  }

  call<Request, Reply>(
    { path, encode, decode }: Method<Request, Reply>,
    request: Request,
    timeoutMs: number,
    signal?: AbortSignal,
  ): Promise<Outcome<Reply>> {
    return new Promise((resolve) => {
      const call = this.#client.makeUnaryRequest(
        path,
        encode,
        decode,
        request,
        this.#metadata,
        { deadline: Date.now() + Math.ceil(timeoutMs) },
        (failure, reply) => {
          this.#calls.delete(call);
          stopListening();
          resolve(failure === null ? { reply: reply! } : { failure });
        },
      );
      this.#calls.add(call);
      this.#lastCall = call;
      const stopListening = onAbort(signal, () => call.cancel());
    });
  }

  stream<Request, Reply>(
    { path, encode, decode }: Method<Request, Reply>,
    onReply: (reply: Reply) => void,
    onEnd: (failure: Failure) => void,
  ): Stream<Request> {
    const call = this.#client.makeBidiStreamRequest(path, encode, decode, this.#metadata);
    this.#calls.add(call);
    this.#lastCall = call;
    call.on('data', onReply);
    // The status event reports the same error.
    call.on('error', () => undefined);
    call.on('status', ({ code, details }) => {
      this.#calls.delete(call);
      onEnd({ code, details: details || 'the member ended the stream' });
    });
    return call;
  }

  retire(): void {
    this.#retirement.abort();
  }

  close(): void {
    this.retire();
    for (const call of this.#calls) call.cancel();
    this.#client.close();
  }
}
