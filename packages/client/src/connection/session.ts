import { clock } from '../async/clock.ts';
import { type Signal, Trigger } from '../async/trigger.ts';
import { onAbort } from '../async/wait.ts';
import { type Method, QUEUE_TXN, type TxnRequest, type TxnResponse } from '../etcd.ts';
import type { Channel, Stream } from './channel.ts';
import { type Failure, type Outcome, SILENCE, status } from './failure.ts';
import { Pipeline } from './pipeline.ts';

const CANCELLED: Failure = { code: status.CANCELLED, details: 'the request was cancelled' };
/** gRPC's timeout has at most eight digits. */
const TIMEOUT_MS_MAX = 99_999_999;

/**
 * One connection to one member. Each failover makes a new session, even to the same member,
 * because a dead TCP connection looks open for minutes.
 */
export class Session {
  readonly address: string;
  readonly channel: Channel;
  /** Fires when new requests go to another session. Answers may still arrive on this one. */
  readonly retired = new Trigger();
  readonly #metadata: Record<string, string> = {
    'user-agent': 'lockstep-client',
    // A member without a leader then refuses requests and ends streams, instead of stalling them.
    hasleader: 'true',
  };
  readonly #onOffer: (keysPerLease: number) => void;
  #pipeline: Pipeline | undefined;

  constructor(address: string, channel: Channel, onOffer: (keysPerLease: number) => void) {
    this.address = address;
    this.channel = channel;
    this.#onOffer = onOffer;
  }

  useToken(token: string): void {
    if (token !== '') this.#metadata.token = token;
  }

  /** Opens it if necessary. Until it is open, each transaction is a call of its own. */
  pipeline(): Pipeline {
    if (this.#pipeline === undefined || this.#pipeline.state === 'ended') {
      this.#pipeline = new Pipeline(this.channel, this.#metadata, this.#onOffer);
    }
    return this.#pipeline;
  }

  call<Request, Reply>(
    method: Method<Request, Reply>,
    request: Request,
    timeoutMs: number,
    signal?: Signal,
  ): Promise<Outcome<Reply>> {
    return new Promise((resolve) => {
      let call: Stream<Request> | undefined;
      let stopListening: (() => void) | undefined;
      const done = (outcome: Outcome<Reply>): void => {
        clock.clearTimeout(timer);
        stopListening?.();
        resolve(outcome);
      };
      const giveUp = (failure: Failure): void => {
        call?.cancel();
        done({ failure });
      };
      const limitMs = Math.min(Math.ceil(timeoutMs), TIMEOUT_MS_MAX);
      // Timers run before input is read, so a reply that has already arrived gets its turn.
      const timer = clock.setTimeout(() => clock.setImmediate(() => giveUp(SILENCE)), limitMs);
      if ((method as unknown) === QUEUE_TXN && this.pipeline().state === 'open') {
        this.pipeline().send(request as TxnRequest, done as (o: Outcome<TxnResponse>) => void);
      } else {
        call = this.#unary(method, limitMs, done);
        call.write(request, true);
      }
      stopListening = signal && onAbort(signal, () => giveUp(CANCELLED));
    });
  }

  #unary<Request, Reply>(
    method: Method<Request, Reply>,
    limitMs: number,
    done: (outcome: Outcome<Reply>) => void,
  ): Stream<Request> {
    let outcome: Outcome<Reply> = { failure: { code: status.INTERNAL, details: 'empty reply' } };
    const metadata = { ...this.#metadata, 'grpc-timeout': `${limitMs}m` };
    return this.channel.open(method, metadata, {
      onReply: (reply) => {
        outcome = { reply };
      },
      onEnd: (failure) => done(failure.code === status.OK ? outcome : { failure }),
    });
  }

  stream<Request, Reply>(
    method: Method<Request, Reply>,
    onReply: (reply: Reply) => void,
    onEnd: (failure: Failure) => void,
  ): Stream<Request> {
    return this.channel.open(method, this.#metadata, {
      onReply,
      onEnd: ({ code, details }) =>
        onEnd({ code, details: details || 'the member ended the stream' }),
    });
  }

  retire(): void {
    this.retired.abort();
    this.#pipeline?.cancel();
  }

  close(): void {
    this.retire();
    this.channel.close();
  }
}
