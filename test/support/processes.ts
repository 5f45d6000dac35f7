import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process';
import { which } from './tools.ts';

/** `setpriv` is part of every Debian; elsewhere a killed test run leaves its servers behind. */
const TIE = which('setpriv') !== undefined ? ['setpriv', '--pdeathsig', 'KILL', '--'] : [];

/**
 * Starts a server or a client that runs on by itself. The kernel ends it with the process of the
 * tests, however that one ends, also when it was stopped by a signal.
 */
export function spawnTied(
  command: string,
  args: readonly string[],
  options: SpawnOptions = {},
): ChildProcess {
  const [file = command, ...words] = [...TIE, command, ...args];
  return spawn(file, words, options);
}

/** What only tests read: a member would warn that they are no options. */
const OF_TESTS = /^LOCKSTEP_(?!ETCD_GRPC$)/;

/**
 * The environment of a test's member. LOCKSTEP_ETCD_GRPC passes, so that any test can run over either
 * gRPC server. Small revisions are asked for by variable, because older releases refuse the flag.
 */
export function memberEnvironment(): NodeJS.ProcessEnv {
  const inherited = Object.entries(process.env).filter(([name]) => !OF_TESTS.test(name));
  return { ...Object.fromEntries(inherited), LOCKSTEP_COUNT_FROM_ONE: 'true' };
}

/** The environment of a third-party program. The user's own Consul settings and proxies stay out of it. */
export function clientEnvironment(consulAddress?: string): NodeJS.ProcessEnv {
  const inherited = Object.entries(process.env).filter(
    ([name]) => !/^(CONSUL|TF)_|_proxy$/i.test(name),
  );
  const address = consulAddress && { CONSUL_HTTP_ADDR: consulAddress };
  return { ...Object.fromEntries(inherited), CHECKPOINT_DISABLE: '1', ...address };
}

/** The CAs that npm may need to reach its registry. command-setup.ts hides them from other programs. */
export function registryEnvironment(): NodeJS.ProcessEnv {
  const file = process.env.TEST_EXTRA_CA_CERTS;
  return file === undefined ? {} : { NODE_EXTRA_CA_CERTS: file };
}
