import type { Socket } from 'node:net';
import { submitted } from '@lockstep/replica';
import { encodeRaiseFeatureLevel, FEATURE_LEVEL } from '@lockstep/state-machine';
import { afterAll, afterEach, beforeAll, beforeEach, vi } from 'vitest';
import { Relay } from '../../../test/support/relay.ts';
import { AlarmRequest_AlarmAction as Action, AlarmType } from '../../adapter-etcd/src/gen/rpc.ts';
import { WorkRunner } from '../../adapter-etcd/src/local/work/work-runner.ts';
import { Pipeline } from '../../adapter-etcd/src/session/grpc/pipeline.ts';
import { KV, MAINTENANCE } from '../../adapter-etcd/src/wire/api.ts';
import { EtcdFixture } from '../../adapter-etcd/test/etcd-fixture.ts';
import { type Client, type ConnectOptions, connect } from '../src/index.ts';

export const b = (text: string) => Buffer.from(text);

/** Long enough that no pause of a busy machine costs a hold. */
export const LONG = { ttl: 120_000 };

export const aborted = (signal: AbortSignal) =>
  new Promise<unknown>((resolve) => {
    if (signal.aborted) resolve(signal.reason);
    signal.addEventListener('abort', () => resolve(signal.reason));
  });

/** A TCP proxy between one client and a member, which can lose, hold back and break traffic. */
export class Wire {
  port = 0;
  connections = 0;
  /** `cut` loses all traffic, `deaf` only replies, and `refuse` resets connections. */
  state: 'open' | 'cut' | 'deaf' | 'refuse' = 'open';
  replyDelayMs = 0;
  /** Sees each chunk that the client sends, before it is passed on. */
  onRequest = (_chunk: Buffer): void => undefined;
  #relay!: Relay;

  static async to(port: number, host = '127.0.0.1', listen = 0) {
    const wire = new Wire();
    wire.#relay = await Relay.open((client) => wire.#accept(client, port), { host, port: listen });
    wire.port = wire.#relay.port;
    return wire;
  }

  get address() {
    return `127.0.0.1:${this.port}`;
  }

  #accept(client: Socket, port: number) {
    this.connections += 1;
    if (this.state === 'refuse') return void client.destroy();
    const member = this.#relay.connect(port);
    // A connection that has lost bytes stays dead, as one does behind a NAT that forgot it.
    let isDead = false;
    client.on('data', (chunk: Buffer) => {
      this.onRequest(chunk);
      if (this.state === 'cut') isDead = true;
      if (!isDead || this.state === 'deaf') member.write(chunk);
    });
    member.on('data', (chunk) => {
      if (this.state !== 'open') isDead = true;
      if (isDead) return;
      if (this.replyDelayMs === 0) client.write(chunk);
      else setTimeout(() => client.write(chunk), this.replyDelayMs);
    });
    client.on('close', () => member.destroy());
    member.on('close', () => client.destroy());
  }

  reset(state: Wire['state'] = 'open') {
    this.state = state;
    this.#relay.reset();
  }

  close() {
    this.reset('refuse');
    this.#relay.close();
  }
}

/** One in-process member for a test file. Clients and wires are closed after each test. */
/** In this suite, members let no contenders share a lease, as with etcd. */
export function withoutSharedLeases() {
  beforeEach(() => {
    const spy = vi.spyOn(Pipeline.prototype, 'keysPerLease', 'get').mockReturnValue(0);
    return () => spy.mockRestore();
  });
}

export function useMember(options: () => Parameters<typeof EtcdFixture.open>[0] = () => ({})) {
  const clients: Client[] = [];
  const wires: Wire[] = [];
  const member = {
    server: undefined as unknown as EtcdFixture,
    address: '',
    async connect(more: ConnectOptions = {}) {
      const client = await connect({
        endpoints: member.address,
        timeout: 60_000,
        grace: 0,
        ...more,
      });
      clients.push(client);
      return client;
    },
    async wire(host?: string, port?: number) {
      const wire = await Wire.to(member.server.handle.port, host, port);
      wires.push(wire);
      return wire;
    },
    put: (key: string, value: string) =>
      member.server.call(KV.put, { key: b(key), value: b(value) }),
    delete: (key: string | Buffer) => member.server.call(KV.deleteRange, { key: Buffer.from(key) }),
    /** A full member refuses leases and new keys. */
    setFull: (isFull: boolean) =>
      member.server.call(MAINTENANCE.alarm, {
        action: isFull ? Action.ACTIVATE : Action.DEACTIVATE,
        alarm: AlarmType.NOSPACE,
        memberID: 0xfeedn,
      }),
    /** The contenders, oldest first. */
    async queue(name: string) {
      const range = { key: b(`${name}/`), rangeEnd: b(`${name}0`) };
      const { kvs } = await member.server.call(KV.range, range);
      return kvs.sort((x, y) => x.createRevision - y.createRevision);
    },
  };
  let work: WorkRunner;
  beforeAll(async () => {
    member.server = await EtcdFixture.open({ featureLevel: FEATURE_LEVEL, ...options() });
    await submitted(member.server.replica, encodeRaiseFeatureLevel(FEATURE_LEVEL));
    work = new WorkRunner(member.server);
    member.address = `127.0.0.1:${member.server.handle.port}`;
  });
  afterEach(async () => {
    for (const wire of wires) if (wire.state !== 'open') wire.reset();
    await Promise.all(clients.splice(0).map((client) => client.close()));
    for (const wire of wires.splice(0)) wire.close();
  });
  afterAll(() => {
    work.close(() => undefined);
    return member.server.close();
  });
  return member;
}
