import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { JVM_FLAGS } from './java.ts';

export const STORE_PASSWORD = 'hush-hush';

/** Runs keytool on a store in `directory`. `words` are split at spaces. */
export async function keytool(directory: string, store: string, words: string): Promise<void> {
  const type = store.endsWith('.jks') ? 'JKS' : 'PKCS12';
  const where = ['-keystore', store, '-storetype', type, '-storepass', STORE_PASSWORD];
  const args = [...words.split(' '), ...where, ...JVM_FLAGS.map((flag) => `-J${flag}`)];
  await promisify(execFile)('keytool', args, { cwd: directory, timeout: 120_000 });
}

/** Adds a key with a self-signed certificate for this machine, as in ZooKeeper's guide. */
export function addKey(directory: string, store: string, name: string, algorithm = 'EC') {
  const subject = `-dname CN=${name} -ext san=dns:localhost,ip:127.0.0.1`;
  const key = `-alias ${name} -keyalg ${algorithm} -keypass ${STORE_PASSWORD}`;
  return keytool(directory, store, `-genkeypair ${key} ${subject}`);
}

/** Adds the certificate of the key `name` in `store` to each of `trustStores`. */
export async function trust(
  directory: string,
  store: string,
  name: string,
  ...trustStores: string[]
) {
  await keytool(directory, store, `-exportcert -rfc -alias ${name} -file ${name}.crt`);
  for (const to of trustStores) {
    await keytool(directory, to, `-importcert -noprompt -alias ${name} -file ${name}.crt`);
  }
}

/** The lines of zoo.cfg, or a client's properties, for a key store and a trust store. */
export const storeLines = (prefix: string, keyStore: string, trustStore: string): string[] =>
  Object.entries({ keyStore, trustStore }).flatMap(([name, path]) => [
    `${prefix}.${name}.location=${path}`,
    `${prefix}.${name}.password=${STORE_PASSWORD}`,
  ]);
