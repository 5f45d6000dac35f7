import {
  Client,
  type ClientDuplexStream,
  credentials,
  Metadata,
  type ServiceError,
} from '@grpc/grpc-js';
import type { Credentials } from '@lockstep/listener';
import type { Clock, Random } from '@lockstep/model';
import { createLocalReplica, LocalCheckpoint, type LocalReplica } from '@lockstep/replica';
import { createStateMachine, encodeHello } from '@lockstep/state-machine';
import { nodeClock, nodeScheduler } from '../../../apps/lockstep/src/member/node-ports.ts';
import type {
  RangeRequest,
  RangeResponse,
  RangeStreamResponse,
  WatchCreateRequest,
  WatchRequest,
} from '../src/gen/rpc.ts';
import { type EtcdServerHandle, etcdExtension, startEtcdServer } from '../src/index.ts';
import type { JwtOptions } from '../src/local/auth/jwt-tokens.ts';
import type { EtcdServerSettings } from '../src/local/server.ts';
import type { MetricsSource } from '../src/session/http.ts';
import { KV } from '../src/wire/api.ts';
import { encodeMessage, type Rpc } from '../src/wire/rpc.ts';

/** Not random at all: the same ids in every run. */
export function countingRandom(): Random {
  let next = 1;
  return {
    u32: () => (next++ * 2654435761) >>> 0,
    fill: (bytes) => {
      for (let at = 0; at < bytes.length; at++) bytes[at] = (next++ * 2654435761) >>> 24;
    },
  };
}

/** The system's clock, which can be put forward; timers that run already do not notice. */
class TestClock implements Clock {
  aheadMs = 0;
  readonly setTimer = nodeClock.setTimer;

  monotonicMs(): number {
    return nodeClock.monotonicMs() + this.aheadMs;
  }

  wallMs(): number {
    return nodeClock.wallMs() + this.aheadMs;
  }
}

/** The gRPC server of the fixtures that are opened next; `grpc-js.test.ts` changes it. */
export const transport: { grpc: 'builtin' | 'grpc-js' } = { grpc: 'builtin' };

/** One member without a log, its etcd server on a free port, and a client of the same messages. */
export class EtcdFixture {
  readonly checkpoint: LocalCheckpoint;
  readonly replica: LocalReplica;
  readonly handle: EtcdServerHandle;
  readonly client: Client;
  readonly clock: TestClock;

  private constructor(
    checkpoint: LocalCheckpoint,
    replica: LocalReplica,
    handle: EtcdServerHandle,
    clock: TestClock,
  ) {
    this.clock = clock;
    this.checkpoint = checkpoint;
    this.replica = replica;
    this.handle = handle;
    this.client = new Client(`127.0.0.1:${handle.port}`, credentials.createInsecure(), {
      // A port may be one that a server before had: what was known of that one says nothing.
      'grpc.use_local_subchannel_pool': 1,
      'grpc.max_send_message_length': -1,
      'grpc.max_receive_message_length': -1,
    });
  }

  static open(
    options: {
      address?: string;
      settings?: Partial<EtcdServerSettings>;
      metrics?: MetricsSource;
      credentials?: Credentials;
      /** What its hello knows; the cluster is at 1 until that is raised. */
      featureLevel?: number;
      jwt?: JwtOptions;
      /** The member starts before the others, and finds no leader. */
      isAlone?: boolean;
    } = {},
  ): Promise<EtcdFixture> {
    const checkpoint = new LocalCheckpoint();
    const stateMachine = createStateMachine({
      extensions: [etcdExtension],
      image: checkpoint,
      bootstrap: {
        clusterId: 0x1234567890abcdefn,
        members: [{ id: 1, name: 'n1', etcdId: 0xfeedn, peerAddress: '127.0.0.1:2380' }],
        options: {},
        electionTimeoutMs: 1000,
      },
    });
    const clock = new TestClock();
    const ports = { clock, scheduler: nodeScheduler, random: countingRandom() };
    const address = options.address ?? '127.0.0.1:0';
    const hello = encodeHello({
      member: 1,
      incarnation: 1,
      name: 'n1',
      version: '0.1.0',
      featureLevel: options.featureLevel ?? 1,
      dataDirectory: '00000000-0000-4000-8000-000000000001',
      addresses: { etcd: address },
    });
    const replica = createLocalReplica({ stateMachine, checkpoint, hello, ...ports });
    if (options.isAlone) replica.setContact(false);
    return new Promise((resolve, reject) => {
      startEtcdServer({ replica, ports, ...transport, ...options, address }, (error, handle) => {
        if (error !== undefined) reject(error);
        else resolve(new EtcdFixture(checkpoint, replica, handle!, clock));
      });
    });
  }

  async close(): Promise<void> {
    this.client.close();
    await new Promise<void>((resolve) => this.handle.close(resolve));
    this.replica.close();
  }

  /** Calls a unary RPC; missing fields are the protocol's defaults. */
  call<Q, S>(rpc: Rpc<Q, S>, fields: Partial<Q> = {}, metadata = new Metadata()): Promise<S> {
    const request = { ...rpc.request.decode(new Uint8Array(0)), ...fields };
    return new Promise((resolve, reject) => {
      this.client.makeUnaryRequest(
        rpc.path,
        (message: Q) => encodeMessage(rpc.request, message),
        (bytes: Buffer) => rpc.response.decode(bytes),
        request,
        metadata,
        (error, response) => {
          if (error !== null) reject(error);
          else resolve(response!);
        },
      );
    });
  }

  /** All parts of a RangeStream; `onPart` runs at each. */
  async rangeParts(fields: Partial<RangeRequest>, onPart?: () => void): Promise<RangeResponse[]> {
    const { path, request, response } = KV.rangeStream;
    const stream = this.client.makeServerStreamRequest(
      path,
      (message: RangeRequest) => encodeMessage(request, message),
      (bytes: Buffer) => response.decode(bytes),
      { ...request.decode(new Uint8Array(0)), ...fields },
    );
    const received: RangeResponse[] = [];
    for await (const part of stream) {
      received.push((part as RangeStreamResponse).rangeResponse!);
      onPart?.();
    }
    return received;
  }

  /** Code and text of the error that a call must end in. */
  async refusal<Q, S>(
    rpc: Rpc<Q, S>,
    fields: Partial<Q> = {},
    metadata?: Metadata,
  ): Promise<string> {
    const outcome = await this.call(rpc, fields, metadata).then(
      () => 'no error',
      (error: ServiceError) => `${error.code} ${error.details}`,
    );
    return outcome;
  }

  /** Opens a stream; `next()` waits for one response after the other. */
  stream<Q, S>(rpc: Rpc<Q, S>, metadata = new Metadata()): TestStream<Q, S> {
    const stream = this.client.makeBidiStreamRequest(
      rpc.path,
      (message: Q) => encodeMessage(rpc.request, message),
      (bytes: Buffer) => rpc.response.decode(bytes),
      metadata,
    );
    return new TestStream(stream, rpc);
  }
}

/** A bidirectional stream whose responses are taken one by one. */
export class TestStream<Q, S> {
  readonly raw: ClientDuplexStream<Q, S>;
  readonly #rpc: Rpc<Q, S>;
  readonly #received: S[] = [];
  readonly #waiting: { resolve: (response: S) => void; reject: (error: Error) => void }[] = [];
  readonly ended: Promise<string>;

  constructor(raw: ClientDuplexStream<Q, S>, rpc: Rpc<Q, S>) {
    this.raw = raw;
    this.#rpc = rpc;
    raw.on('data', (response: S) => {
      const waiting = this.#waiting.shift();
      if (waiting === undefined) this.#received.push(response);
      else waiting.resolve(response);
    });
    this.ended = new Promise((resolve) => {
      raw.on('status', (status) => {
        resolve(`${status.code} ${status.details}`);
        for (const { reject } of this.#waiting) reject(new Error(`ended: ${status.details}`));
      });
    });
    raw.on('error', () => undefined);
  }

  send(fields: Partial<Q>): void {
    this.raw.write({ ...this.#rpc.request.decode(new Uint8Array(0)), ...fields });
  }

  next(): Promise<S> {
    const received = this.#received.shift();
    if (received !== undefined) return Promise.resolve(received);
    return new Promise((resolve, reject) => this.#waiting.push({ resolve, reject }));
  }

  /** Responses that came and were not taken. */
  get unread(): number {
    return this.#received.length;
  }

  cancel(): void {
    this.raw.cancel();
  }
}

/** UTF-8 text as a message's bytes. */
export const b = (text: string): Buffer => Buffer.from(text);

/** Asks for a watch of one key, unless `fields` say more. */
export const createWatch = (fields: Partial<WatchCreateRequest>): WatchRequest => ({
  createRequest: {
    ...{ key: b(''), rangeEnd: b(''), startRevision: 0, watchId: 0n },
    ...{ progressNotify: false, filters: [], prevKv: false, fragment: false },
    ...fields,
  },
});

/** What the selected server does, where grpc-js decides it and not the adapter. */
export const per = <T>(builtin: T, grpcJs: T): T =>
  transport.grpc === 'builtin' ? builtin : grpcJs;
