import type { Clock, WallTimeMs } from '@lockstep/model';
import type { Client } from '@lockstep/replica';

/** When the connections of one member last used each secret, by its id. It is not stored. */
export class SecretUse {
  readonly since: WallTimeMs;
  readonly #clock: Clock;
  readonly #leftAt = new Map<number, WallTimeMs>();

  constructor(clock: Clock) {
    this.#clock = clock;
    this.since = clock.wallMs();
  }

  /** The connection uses this secret from now on, or none. */
  note(client: Client, secretId: number | undefined): void {
    if (client.secretId === secretId) return;
    if (client.secretId !== undefined) this.#leftAt.set(client.secretId, this.#clock.wallMs());
    client.secretId = secretId;
  }

  /** When a connection last closed with it, or changed to another login. */
  leftAt(secretId: number): WallTimeMs | undefined {
    return this.#leftAt.get(secretId);
  }

  keepOnly(isValid: (secretId: number) => boolean): void {
    for (const id of this.#leftAt.keys()) if (!isValid(id)) this.#leftAt.delete(id);
  }
}
