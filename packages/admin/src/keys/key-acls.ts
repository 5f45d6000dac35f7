// A key's own access rules, such as a znode's ACL, bind every caller but an administrator. They
// apply in addition to a tenant's prefixes. This file checks reads, and apply checks writes.
import type { TLSSocket } from 'node:tls';
import type { ByteString } from '@lockstep/model';
import type { KeyStore, Replica, Setting } from '@lockstep/replica';
import type { ChangeEvent } from '@lockstep/state-machine';
import { decodeSides } from '@lockstep/state-machine';
import { bearerOf } from '../admin-token.ts';
import { canonicalHost } from '../clients/identity.ts';
import { type ApiCall, ApiError, passesAcls } from '../route.ts';

export const aclRefusal = (what: string): ApiError =>
  new ApiError(
    403,
    `an ACL does not let you read ${what}`,
    'ask an administrator, or add sasl:TENANT to the ACL',
  );

/** What the ACLs of one store let one caller read. */
export class KeyAcls {
  readonly #replica: Replica;
  readonly #store: KeyStore;
  /** Undefined for a caller that passes all ACLs, and for a store without ACLs. */
  readonly #admits: ((access: Uint8Array) => boolean) | undefined;

  constructor(replica: Replica, store: KeyStore, call: ApiCall) {
    this.#replica = replica;
    this.#store = store;
    if (store.settings?.readCheckFor === undefined || passesAcls(call)) return;
    const { request, tenant } = call;
    const socket = request.socket as TLSSocket;
    this.#admits = store.settings.readCheckFor({
      address: canonicalHost(socket.remoteAddress ?? ''),
      tenant: tenant?.rights().name,
      secret: bearerOf(request),
      certificate: socket.authorized ? socket.getPeerCertificate()?.raw : undefined,
    });
  }

  /** True for a key that does not exist. */
  allowsKey(key: ByteString): boolean {
    if (this.#admits === undefined) return true;
    const { state } = this.#replica;
    const { settings, keyspace } = this.#store;
    return this.allowsVersion(settings!.read((one) => state.get(keyspace, one), key, state));
  }

  requireKey(key: ByteString): void {
    if (!this.allowsKey(key)) throw aclRefusal('this key');
  }

  allowsVersion(version: Pick<Setting, 'access'> | undefined): boolean {
    return version?.access === undefined || (this.#admits?.(version.access) ?? true);
  }

  /** An old value needs the ACL that it had, and the present one, which may have closed a leak. */
  allowsChange({ key, sides }: { readonly key: ByteString; readonly sides: ByteString }): boolean {
    if (this.#admits === undefined) return true;
    const versions = sides === '' ? [] : decodeSides(sides);
    return this.allowsKey(key) && versions.every((one) => this.allowsVersion(one));
  }

  /** The deletion of a key is judged by its last ACL. */
  allowsEvent(key: ByteString, event: ChangeEvent): boolean {
    if (this.#admits === undefined || event.record !== undefined) return this.allowsKey(key);
    const deleted = (one: ByteString) => (one === event.key ? event.previous : undefined);
    return this.allowsVersion(this.#store.settings!.read(deleted, key, this.#replica.state));
  }
}
