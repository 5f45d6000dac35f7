import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { expect, onTestFinished } from 'vitest';
import { JVM_FLAGS } from '../../../support/java.ts';
import { spawnTied } from '../../../support/processes.ts';
import { JAVA_CLIENTS, PYTHON } from '../real-zookeeper.ts';
import type { Kdc } from './kdc.ts';

const beside = (name: string): string => fileURLToPath(new URL(name, import.meta.url));

/** Resolves once the program has its locks. The result checks that it still has them. */
async function hold(command: string, args: string[], env = {}): Promise<() => Promise<void>> {
  const child = spawnTied(command, args, { env: { ...process.env, ...env } });
  onTestFinished(() => void child.kill('SIGKILL'));
  let errors = '';
  child.stderr!.on('data', (bytes) => {
    errors = (errors + bytes).slice(-5000);
  });
  const lines = createInterface(child.stdout!)[Symbol.asyncIterator]();
  const line = async (): Promise<string> => (await lines.next()).value ?? errors;
  expect(await line()).toBe('held');
  return async () => {
    child.stdin!.write('\n');
    expect(await line()).toBe('kept');
  };
}

export function holdWithJava(servers: string, properties: readonly string[]) {
  const jvm = [...JVM_FLAGS, ...properties.map((one) => `-D${one}`), '-cp', JAVA_CLIENTS];
  return hold('java', [...jvm, beside('Holder.java'), servers]);
}

export function holdWithKazoo(servers: string, kdc: Kdc, principal: string, sessionS = 60) {
  const env = { ...kdc.env, KRB5_CLIENT_KTNAME: kdc.keytab(principal), KRB5CCNAME: 'MEMORY:kazoo' };
  return hold(PYTHON, [beside('holder.py'), servers, String(sessionS)], env);
}
