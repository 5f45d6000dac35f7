// A JKS or PKCS #12 store that zoo.cfg names, as the PEM that the TLS code reads.

import type { TlsContainer } from '@lockstep/listener';
import { decodeText, readSettingFile } from '@lockstep/listener';
import { readStoreEntries, type StoreEntries, WrongPassword } from './key-store-formats.ts';
import { expandHome, isUndecoded, NOT_UTF8 } from './text-file.ts';

export interface StoreSettings {
  /** The keys' common start, such as `ssl.quorum.keyStore`. */
  readonly name: string;
  readonly location: string;
  readonly password: string;
  /** Takes precedence over `password`. */
  readonly passwordPath: string | undefined;
}

export class JavaKeyStore implements TlsContainer {
  readonly location: string;
  readonly otherFiles: readonly string[];
  readonly #settings: StoreSettings;
  /** Decoding is slow on purpose, and each reload asks for every store several times. */
  #last: { bytes: Buffer; password: string; pem: Buffer } | undefined;

  constructor(settings: StoreSettings) {
    this.#settings = settings;
    this.location = settings.location;
    this.otherFiles =
      settings.passwordPath === undefined ? [] : [expandHome(settings.passwordPath)];
  }

  toPem(bytes: Buffer): Buffer {
    const password = this.#password();
    if (this.#last?.password !== password || !this.#last.bytes.equals(bytes)) {
      this.#last = { bytes, password, pem: Buffer.from(this.#decode(bytes, password)) };
    }
    return this.#last.pem;
  }

  /** ZooKeeper removes one line end. A file from Windows also has a CR. */
  #password(): string {
    const [path] = this.otherFiles;
    if (path === undefined) return this.#settings.password;
    try {
      const text = decodeText(readSettingFile(path));
      if (isUndecoded(text)) throw new Error(`${path}: ${NOT_UTF8}`);
      return text.replace(/\r?\n$/, '');
    } catch (error) {
      const key = `${this.#settings.name}.passwordPath`;
      throw new Error(`needs ${key}, which cannot be read: ${(error as Error).message}`);
    }
  }

  #decode(bytes: Buffer, password: string): string {
    const { name, passwordPath } = this.#settings;
    try {
      const entries = readStoreEntries(bytes, password);
      return name.endsWith('keyStore') ? soleKey(entries) : trustedCertificates(entries);
    } catch (error) {
      if (!(error instanceof WrongPassword)) throw error;
      if (password === '' && passwordPath === undefined) {
        throw new Error(`needs a password; set ${name}.password or ${name}.passwordPath`);
      }
      const source = passwordPath ?? `${name}.password`;
      const doubt =
        password === password.trim()
          ? 'or is damaged'
          : 'which begins or ends with a space or an empty line';
      throw new Error(`does not open with the password in ${source}, ${doubt}`);
    }
  }
}

function soleKey({ keys }: StoreEntries): string {
  if (keys.length === 1) return keys[0]!.toPem();
  if (keys.length === 0) throw new Error('has no private key; is it the trust store?');
  const aliases = keys.map(({ alias }) => JSON.stringify(alias)).sort();
  throw new Error(
    `has ${keys.length} private keys (${aliases.join(', ')}), and a member presents one; ` +
      'remove the others from a copy with `keytool -delete`',
  );
}

function trustedCertificates({ trusted }: StoreEntries): string {
  if (trusted.length > 0) return trusted.join('');
  throw new Error('has no trusted certificate; add one with `keytool -importcert`');
}
