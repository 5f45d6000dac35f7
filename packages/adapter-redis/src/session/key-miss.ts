import { BinaryWriter, type ByteString, type Principal } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import { tenantOf } from '@lockstep/tenants';
import { MEMBER } from '../acl/user-table.ts';
import { type CommandOrigin, encodeWords } from '../procedures/encoding.ts';
import { notifyKeyspaceEvents } from '../state/notification.ts';

/** Readers do not wait for these notifications, so nothing else would bound them. */
const IN_FLIGHT_BYTES_MAX = 1 << 20;
/** Added to the size of each notification. */
const OVERHEAD_BYTES = 256;

/** Publishes `keymiss` notifications through the log, for reads that only this member ran. */
export class KeyMisses {
  readonly #replica: Replica;
  readonly #encoder = new BinaryWriter(1024);
  #inFlightBytes = 0;

  constructor(replica: Replica) {
    this.#replica = replica;
  }

  /** Drops the notification if too many bytes are in flight. */
  notify(db: number, key: ByteString, reader: Principal = MEMBER): void {
    // Only a database's owner can publish on its channels.
    const isOwner = tenantOf(this.#replica.state, reader)?.database === db;
    const origin = {
      principal: isOwner ? reader : MEMBER,
      db: isOwner ? db : 0,
      client: undefined,
    };
    const number = isOwner ? 0 : db;
    const flags = this.#replica.state.option(notifyKeyspaceEvents);
    if (flags.includes('K')) this.#publish(origin, `__keyspace@${number}__:${key}`, 'keymiss');
    if (flags.includes('E')) this.#publish(origin, `__keyevent@${number}__:keymiss`, key);
  }

  #publish(origin: CommandOrigin, channel: ByteString, message: ByteString): void {
    const bytes = channel.length + message.length + OVERHEAD_BYTES;
    if (this.#inFlightBytes + bytes > IN_FLIGHT_BYTES_MAX) return;
    this.#inFlightBytes += bytes;
    const ended = () => {
      this.#inFlightBytes -= bytes;
    };
    const command = encodeWords(this.#encoder, origin, ['PUBLISH', channel, message]);
    this.#replica.submit(command, { applied: ended, failed: ended });
  }
}
