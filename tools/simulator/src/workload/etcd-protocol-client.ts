import type { RpcError } from '@lockstep/adapter-etcd';
import type { EtcdConnection } from '../adapters/etcd-connection.ts';
import type { MemberAdapters } from '../adapters/member-adapters.ts';
import { ConnectedClient } from './protocol-client.ts';

export const bytes = (text: string): Buffer => Buffer.from(text, 'latin1');
export const textOf = (value: Uint8Array): string => Buffer.from(value).toString('latin1');

export abstract class EtcdProtocolClient extends ConnectedClient<EtcdConnection> {
  protected adapters: MemberAdapters | undefined;

  protected connected(): EtcdConnection | undefined {
    if (this.connection?.isOver === false) return this.connection;
    const adapters = this.context.members.pick(this.context.stream, false);
    if (adapters === undefined) return undefined;
    const connection = adapters.connectEtcd(() => {
      if (this.connection === connection) this.connection = undefined;
      this.disconnected();
    });
    this.connection = connection;
    this.adapters = adapters;
    return connection;
  }

  protected leave(): void {
    const { connection } = this;
    this.connection = undefined;
    connection?.close();
  }

  /** Fails the run on any error that neither faults nor one of `texts` explain. */
  protected expect(what: string, error: RpcError | undefined, ...texts: string[]): void {
    if (error === undefined || error.code === UNAVAILABLE) return;
    if (texts.some((text) => error.message.includes(text))) return;
    if (error.message.includes('not supported for learner')) {
      this.leave();
      return;
    }
    const { world, name } = this.context;
    world.fail('ExpectedReply', `${name}: ${what}: ${error.code} ${error.message}`);
  }
}

const UNAVAILABLE = 14;
