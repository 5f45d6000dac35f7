import { createLocalReplica, LocalCheckpoint } from '@lockstep/replica';
import {
  createStateMachine,
  encodeForcedRelease,
  encodeHello,
  encodeRaiseFeatureLevel,
  FEATURE_LEVEL,
  ForcedRelease,
} from '@lockstep/state-machine';
import * as etcd from '../../../adapter-etcd/src/index.ts';
import { GrpcMethods } from '../../../adapter-etcd/src/session/grpc/methods.ts';
import { countingRandom } from '../../../adapter-etcd/test/etcd-fixture.ts';
import type { Channel } from '../../src/connection/channel.ts';
import { PIPELINE } from '../../src/etcd.ts';
import type { VirtualTime } from './time.ts';

/** How long the next message takes. Later ones on its connection wait for it, even for ever. */
export type Delay = (direction: 'request' | 'reply') => number;

/** The real etcd adapter and state machine, without HTTP/2 and without a log. */
export class VirtualMember {
  readonly #time: VirtualTime;
  readonly #server: etcd.EtcdServer;
  readonly #methods: GrpcMethods;
  readonly #hasPipeline: boolean;

  constructor(time: VirtualTime, hasPipeline: boolean) {
    const checkpoint = new LocalCheckpoint();
    const members = [{ id: 1, name: 'n1', etcdId: 1n, peerAddress: '127.0.0.1:1' }];
    const bootstrap = { clusterId: 1n, members, options: {} };
    const stateMachine = createStateMachine({
      extensions: [etcd.etcdExtension],
      image: checkpoint,
      bootstrap,
    });
    const ports = { ...time.memberPorts, random: countingRandom() };
    const hello = encodeHello({
      member: 1,
      incarnation: 1,
      name: 'n1',
      version: '0.1.0',
      featureLevel: FEATURE_LEVEL,
      dataDirectory: '00000000-0000-4000-8000-000000000001',
      addresses: {},
    });
    const replica = createLocalReplica({ stateMachine, checkpoint, hello, ...ports });
    replica.submit(encodeRaiseFeatureLevel(FEATURE_LEVEL));
    const server = new etcd.EtcdServer(
      replica,
      ports,
      etcd.DEFAULT_SETTINGS,
      new etcd.WatchHub(replica),
    );
    this.#methods = new GrpcMethods(server, new etcd.LeaderMonitor(server), etcd.routes(server));
    this.#server = server;
    this.#time = time;
    this.#hasPipeline = hasPipeline;
  }

  /** The keys directly under a name, oldest first. */
  queue(name: string) {
    const found: { key: string; token: number; value: string }[] = [];
    this.#server.replica.state.range(etcd.ETCD, `${name}/`, `${name}0`, (key, record) => {
      const value = Buffer.from(etcd.valueBytes(record.value)).toString();
      if (!key.includes('/', name.length + 1)) found.push({ key, token: record.token, value });
    });
    return found.sort((a, b) => a.token - b.token);
  }

  unlock(holder: { key: string; token: number }) {
    const release = new ForcedRelease([holder], 'a test', '');
    this.#server.replica.submit(encodeForcedRelease(etcd.ProcedureId.ForcedRelease, release));
  }

  dial(delay: Delay): Channel {
    const time = this.#time;
    const connection = this.#server.connect({ host: 'virtual', close: () => undefined });
    const arrival = { request: 0, reply: 0 };
    const send = (direction: keyof typeof arrival, run: () => void, ms = delay(direction)) => {
      arrival[direction] = Math.max(arrival[direction], time.now + ms);
      if (arrival[direction] < Infinity) time.at(arrival[direction], run, direction === 'reply');
    };
    const open = new Set<(code: number, details: string) => void>();
    return {
      peer: undefined,
      close() {
        for (const end of open) time.at(time.now, () => end(14, 'closed'), true);
      },
      open: ({ path, encode, decode }, metadata, receiver) => {
        const method = this.#methods.get(path)!;
        const listeners: (() => void)[] = [];
        let onRequest = (request: unknown) => method.run(call as never, request);
        const close = () => {
          call.cancelled = true;
          for (const listener of listeners.splice(0)) listener();
        };
        const cancel = () => {
          // A cancellation comes too late for the requests before it.
          send('request', () => time.at(time.now + 1, close), 0);
          return open.delete(end);
        };
        const end = (code: number, details: string) =>
          cancel() && receiver.onEnd({ code, details });
        const ignore = () => undefined;
        const call = {
          ...{ connection, cancelled: false, open: ignore, onHalfClose: ignore },
          ...{ pause: ignore, resume: ignore, metadata: (name: string) => metadata[name] },
          holdResponse: () => ignore,
          onCancelled: (listener: () => void) => listeners.push(listener),
          onRequest: (listener: typeof onRequest) => {
            onRequest = listener;
          },
          write(frame: Uint8Array, sent?: () => void) {
            const reply = decode(Buffer.from(frame.subarray(5)));
            send('reply', () => open.has(end) && receiver.onReply(reply));
            if (sent) time.at(time.now, sent);
          },
          answer: (frame: Uint8Array) => [call.write(frame), call.end()],
          end({ code, message } = { code: 0, message: '' }) {
            send('reply', () => end(code, message), 0);
            close();
          },
        };
        open.add(end);
        if (path === PIPELINE.path && !this.#hasPipeline) call.end({ code: 12, message: '' });
        else if (!method.takesOne) send('request', () => onRequest(undefined));
        return {
          cancel,
          write(request) {
            const bytes = Buffer.from(encode(request));
            send('request', () => call.cancelled || onRequest(method.decode(bytes)));
          },
        };
      },
    };
  }
}
