import type { ByteString } from '@lockstep/model';
import {
  type AuthenticationOptions,
  authenticate,
  identitiesOfSasl,
  identitiesOfWire,
  visibleIdentities,
  type WireNames,
} from '../local/authentication.ts';
import { DigestMd5Exchange, type SaslStep } from '../local/sasl.ts';
import type { ServerSettings } from '../local/settings.ts';
import { encodeIdentities, type Identity } from '../state/acl.ts';
import { ErrorCode } from '../wire/errors.ts';
import type { FrameWriter } from '../wire/jute.ts';
import { OpCode } from '../wire/opcodes.ts';
import type { Request } from './codec.ts';

/** Identities travel with each command of a connection, so they must stay small. */
const IDENTITY_BYTES_MAX = 16 * 1024;
const SCHEME_SHOWN_MAX = 40;
const NO_USERS =
  "this member has no SASL users; name ZooKeeper's JAAS file with --zookeeper-jaas-file";

export type Proof = Extract<Request, { kind: 'auth' | 'sasl' }>;

/** A connection's identities, starting with its address and certificate. */
export class ConnectionIdentities {
  readonly #options: AuthenticationOptions;
  readonly #settings: ServerSettings;
  readonly #address: string;
  #list: readonly Identity[];
  #encoded: Uint8Array;
  #tenant: Identity | undefined;
  #sasl: DigestMd5Exchange | undefined;

  constructor(wire: WireNames, settings: ServerSettings) {
    this.#options = settings.authentication;
    this.#settings = settings;
    this.#address = wire.address;
    this.#list = identitiesOfWire(wire, this.#options);
    this.#encoded = encodeIdentities(this.#list);
  }

  get list(): readonly Identity[] {
    return this.#list;
  }

  get encoded(): Uint8Array {
    return this.#encoded;
  }

  /** The first name that the client gave or proved. A digest's password is not verified. */
  get user(): ByteString | undefined {
    if (this.#tenant !== undefined) return this.#tenant.id;
    return visibleIdentities(this.#list).find(({ scheme, id }) => scheme !== 'ip' && id !== '')?.id;
  }

  /** It proved to be a SASL user or a super user. Any client can claim another digest identity. */
  get isOwnUser(): boolean {
    return this.#list.some(
      ({ scheme, isHidden }) => (scheme === 'sasl' || scheme === 'super') && isHidden !== true,
    );
  }

  /** A digest changes with the secret, so a tenant also gets `sasl:NAME` for its ACLs. */
  setTenant(name: string, secret: string | undefined): void {
    this.#list = this.#list.filter((one) => one !== this.#tenant);
    this.#tenant = { scheme: 'sasl', id: name };
    this.#add([this.#tenant]);
    if (secret !== undefined) this.#authenticate('digest', Buffer.from(`${name}:${secret}`));
  }

  /** Whether the current identities allow a request of this type; see `requiredSchemes`. */
  allows(type: number): boolean {
    const { requiredSchemes } = this.#options;
    if (requiredSchemes === undefined || type === OpCode.Auth || type === OpCode.Sasl) return true;
    if (this.#tenant !== undefined) return true;
    if (this.#list.some(({ scheme }) => requiredSchemes.includes(scheme))) return true;
    this.report('request', `zoo.cfg requires a login by ${requiredSchemes.join(' or ')}`);
    return false;
  }

  /**
   * Handles an auth or SASL request and writes its reply, which may overtake the replies to earlier
   * writes. If it returns an error code, the caller closes the connection after the reply.
   */
  answer(frames: FrameWriter, xid: number, request: Proof): number {
    if (request.kind === 'sasl')
      return this.answerSasl(frames, xid, this.#digestMd5(request.token));
    const isProven = this.#authenticate(request.scheme, request.credentials);
    const scheme = JSON.stringify(request.scheme.slice(0, SCHEME_SHOWN_MAX));
    if (!isProven) this.report('login', `the auth packet of scheme ${scheme} is not accepted`);
    const error = isProven ? ErrorCode.Ok : ErrorCode.AuthFailed;
    frames.begin().int(xid).long(0).int(error).end();
    return error;
  }

  /** As `answer`, for a SASL token whose result is known. */
  answerSasl(frames: FrameWriter, xid: number, step: SaslStep): number {
    if ('failure' in step) this.report('SASL login', step.failure);
    else if (step.user !== undefined) {
      this.#add(identitiesOfSasl(step.user, this.#options));
    }
    const [error, token] =
      'failure' in step ? [this.#saslFailure(), null] : [ErrorCode.Ok, step.reply];
    frames.begin().int(xid).long(0).int(error).buffer(token).end();
    return error;
  }

  #authenticate(scheme: ByteString, credentials: Uint8Array): boolean {
    if (this.#encoded.length + credentials.length > IDENTITY_BYTES_MAX) return false;
    // The handshake has verified the certificate.
    if (scheme === 'x509') return this.#list.some((known) => known.scheme === scheme);
    const added = authenticate(scheme, credentials, this.#options);
    if (added === undefined) return false;
    this.#add(added);
    return true;
  }

  /** Handles the next SASL token. If SASL is not configured, it succeeds and adds no identity. */
  #digestMd5(token: Uint8Array): SaslStep {
    const { saslUsers } = this.#options;
    if (saslUsers === undefined) {
      this.report('SASL login', NO_USERS);
      return { reply: null };
    }
    this.#sasl ??= new DigestMd5Exchange(saslUsers, this.#settings.random);
    return this.#sasl.take(token);
  }

  #saslFailure(): number {
    const { requiredSchemes, allowsFailedSasl } = this.#options;
    if (requiredSchemes?.includes('sasl')) return ErrorCode.SessionClosedRequiresAuth;
    return allowsFailedSasl ? ErrorCode.Ok : ErrorCode.AuthFailed;
  }

  report(what: string, why: string): void {
    this.#options.onFailure?.(`A ZooKeeper ${what} from ${this.#address} failed: ${why}.`);
  }

  #add(identities: readonly Identity[]): void {
    const isNew = ({ scheme, id, isHidden }: Identity) =>
      !this.#list.some(
        (one) => one.scheme === scheme && one.id === id && one.isHidden === isHidden,
      );
    this.#list = [...this.#list, ...identities.filter(isNew)];
    this.#encoded = encodeIdentities(this.#list);
  }
}
