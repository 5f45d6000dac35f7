// The calls into MIT Kerberos (RFC 2744). They block, so only the Kerberos process loads this file.
import koffi from 'koffi';
import { Keytab } from './keytab.ts';

const LIBRARY = 'libgssapi_krb5.so.2';
/** 1.2.840.113554.1.2.2, the mechanism. */
const KERBEROS = '2a864886f712010202';
const ACCEPT_ONLY = 2;
const STATUS_KIND = { major: 1, minor: 2 };

/** An opaque pointer of the library, in an array so that a call can set it. */
export type Handle = [unknown];

interface GssBuffer {
  length: number;
  value: unknown;
}

type Call = (...args: unknown[]) => number;

koffi.struct('Buffer', { length: 'size_t', value: 'void *' });
koffi.struct('Oid', { length: 'uint32', elements: 'void *' });
koffi.struct('OidSet', { count: 'size_t', elements: 'Oid *' });
koffi.struct('Setting', { key: 'str', value: 'str' });
koffi.struct('Store', { count: 'uint32', elements: 'Setting *' });

/** The parameters after the minor status, which every function has first. */
const SIGNATURES = {
  gss_display_name: 'void *, _Out_ Buffer *, void *',
  gss_acquire_cred_from: 'void *, uint32, OidSet *, int, Store *, _Out_ void **, void *, void *',
  gss_accept_sec_context:
    '_Inout_ void **, void *, Buffer *, void *, _Out_ void **, void *, _Out_ Buffer *, ' +
    'void *, void *, void *',
  gss_wrap: 'void *, int, uint32, Buffer *, void *, _Out_ Buffer *',
  gss_unwrap: 'void *, Buffer *, _Out_ Buffer *, void *, void *',
  gss_display_status: 'uint32, int, void *, _Inout_ uint32 *, _Out_ Buffer *',
  gss_delete_sec_context: '_Inout_ void **, void *',
  gss_release_cred: '_Inout_ void **',
  gss_release_name: '_Inout_ void **',
  gss_release_buffer: 'Buffer *',
} as const;

const input = (bytes: Uint8Array): GssBuffer => ({ length: bytes.length, value: bytes });
const output = (): GssBuffer => ({ length: 0, value: null });
const oid = (hex: string) => ({ length: hex.length / 2, elements: Buffer.from(hex, 'hex') });

/** Each method throws an error with the library's own description of the failure. */
export class Gssapi {
  readonly #library = koffi.load(LIBRARY);
  readonly #functions = new Map<string, Call>(
    Object.entries(SIGNATURES).map(([name, rest]) => [
      name,
      this.#library.func(`uint32 ${name}(_Out_ uint32 *, ${rest})`),
    ]),
  );

  #keytab: Keytab | undefined;

  /** Empty if krb5.conf names none. */
  defaultRealm(): string {
    const realm: Handle = [null];
    // A process asks once, so the text is not freed.
    this.#library.func('int krb5_get_default_realm(void *, _Out_ str *)')(this.#context(), realm);
    return (realm[0] as string | null) ?? '';
  }

  /** Throws unless the keytab has a key of the principal. */
  checkKey(principal: string): void {
    this.#call('gss_release_cred', this.#credentials(principal));
  }

  /** Verifies a client's first token. The caller must `release` the context. */
  accept(principal: string, token: Uint8Array): { context: Handle; client: string; reply: Buffer } {
    // Acquired for each login, so that a replaced keytab takes effect.
    const credentials = this.#credentials(principal);
    const [context, name]: [Handle, Handle] = [[null], [null]];
    const [reply, text] = [output(), output()];
    try {
      const rest = [null, name, null, reply, null, null, null];
      this.#call('gss_accept_sec_context', context, credentials[0], input(token), ...rest);
      this.#call('gss_display_name', name[0], text, null);
      return { context, client: this.#take(text).toString(), reply: this.#take(reply) };
    } catch (error) {
      this.#take(reply);
      this.release(context);
      throw error;
    } finally {
      this.#call('gss_release_name', name);
      this.#call('gss_release_cred', credentials);
    }
  }

  /** Signs a message, without encrypting it. */
  wrap([context]: Handle, message: Uint8Array): Buffer {
    const wrapped = output();
    this.#call('gss_wrap', context, 0, 0, input(message), null, wrapped);
    return this.#take(wrapped);
  }

  unwrap([context]: Handle, token: Uint8Array): Buffer {
    const message = output();
    try {
      this.#call('gss_unwrap', context, input(token), message, null, null);
    } catch (error) {
      this.#take(message);
      throw error;
    }
    return this.#take(message);
  }

  release(context: Handle): void {
    if (context[0] !== null) this.#call('gss_delete_sec_context', context, null);
  }

  /** A new krb5_context, which lasts as long as the process. */
  #context(): unknown {
    const call = (signature: string, ...args: unknown[]) => this.#library.func(signature)(...args);
    const context: Handle = [null];
    const code = call('int krb5_init_context(_Out_ void **)', context);
    if (code !== 0) throw new Error(call('str krb5_get_error_message(void *, int)', null, code));
    return context[0];
  }

  #credentials(principal: string): Handle {
    this.#keytab ??= new Keytab(this.#library, this.#context());
    return this.#keytab.withKeysOf(principal, (copy) => {
      const credentials: Handle = [null];
      const mechanisms = { count: 1, elements: oid(KERBEROS) };
      const store = { count: 1, elements: { key: 'keytab', value: copy } };
      const rest = [mechanisms, ACCEPT_ONLY, store, credentials, null, null];
      this.#call('gss_acquire_cred_from', null, 0, ...rest);
      return credentials;
    });
  }

  /** Any status but "complete" is a failure: Kerberos needs only one token from a client. */
  #call(name: keyof typeof SIGNATURES, ...args: unknown[]): void {
    const minor: [number] = [0];
    const major = this.#functions.get(name)!(minor, ...args);
    if (major === 0) return;
    const detail = minor[0] === 0 ? '' : this.#describe(minor[0], STATUS_KIND.minor);
    const isVague = /^(|Success|Unknown error)$/.test(detail);
    throw new Error(isVague ? this.#describe(major, STATUS_KIND.major) : detail);
  }

  #describe(status: number, kind: number): string {
    const text = output();
    this.#functions.get('gss_display_status')!([0], status, kind, null, [0], text);
    return this.#take(text).toString();
  }

  /** Copies a buffer that the library has allocated, and frees it. */
  #take(buffer: GssBuffer): Buffer {
    if (buffer.value === null) return Buffer.alloc(0);
    const bytes = Buffer.from(
      buffer.length ? koffi.decode(buffer.value, 'uint8', buffer.length) : [],
    );
    this.#call('gss_release_buffer', buffer);
    return bytes;
  }
}
