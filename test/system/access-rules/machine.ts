// A network namespace that stands for one machine. Tests reach it through relays that run inside,
// so the kernel shows a member the real user and address of each caller.
import { type ChildProcess, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, readFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { connect as connectTls } from 'node:tls';
import { onTestFinished } from 'vitest';
import { temporaryDirectory } from '../../support/directories.ts';
import { memberEnvironment, spawnTied } from '../../support/processes.ts';
import { until } from '../../support/until.ts';

/** A connection to one of these addresses also comes from it, and so not from loopback. */
export const HOSTS = ['192.0.2.1', '192.0.2.2', '192.0.2.3'];
const USERS = { root: 0, nobody: 65_534 };
export type User = keyof typeof USERS;

const SET_UP = [
  'PATH=$PATH:/usr/sbin:/sbin; ip link set lo up',
  ...HOSTS.map((host) => `ip addr add ${host}/32 dev lo`),
].join(' && ');

export const hasMachines =
  process.geteuid?.() === 0 && spawnSync('unshare', ['-n', 'sh', '-c', SET_UP]).status === 0;

/** Reads `HOST PORT`, connects, and confirms that with one byte. Then the client speaks first. */
const RELAY = `
  const { connect, createServer } = require('node:net');
  const [path, user] = process.argv.slice(1);
  createServer((near) => near.on('error', () => {}).once('data', (line) => {
    const [host, port] = String(line).split(' ');
    const far = connect({ host, port, noDelay: true }, () => {
      near.once('data', () => far.pipe(near)).pipe(far);
      near.write('+');
    });
    far.on('error', () => {}).on('close', () => near.resume().end());
    near.on('close', () => far.destroy());
  })).listen(path, () => { process.setuid(Number(user)); console.log('ready'); });
  process.stdin.on('close', () => process.exit()).resume();`;

export interface Target {
  readonly user: User;
  readonly host: string;
  readonly port: number;
  readonly tls?: { readonly cert?: string; readonly key?: string } | undefined;
}

export async function startMachine() {
  const directory = temporaryDirectory(onTestFinished, 'lockstep-access-');
  chmodSync(directory, 0o755);
  const children: ChildProcess[] = [];
  const stop = async (child: ChildProcess, signal: NodeJS.Signals): Promise<void> => {
    if (child.exitCode === null && child.kill(signal) && !child.signalCode)
      await once(child, 'exit');
  };
  onTestFinished(async () => void (await Promise.all(children.map((one) => stop(one, 'SIGKILL')))));
  const holder = spawnTied('unshare', ['-n', 'sh', '-c', `${SET_UP} && echo && exec cat`]);
  children.push(holder);
  await once(holder.stdout!, 'data');

  /** `under` is a command that runs Node.js, such as `unshare`. */
  function start(
    words: readonly string[],
    env: NodeJS.ProcessEnv = {},
    under: readonly string[] = [],
  ) {
    const inside = ['--target', String(holder.pid), '--net', ...under, process.execPath, ...words];
    const options = { cwd: directory, env: { ...memberEnvironment(), ...env } };
    const child = spawnTied('nsenter', inside, options);
    children.push(child);
    let output = '';
    for (const stream of [child.stdout!, child.stderr!]) stream.on('data', (s) => (output += s));
    const ended = once(child, 'close');
    const hasPrinted = (text: string): boolean => {
      if (child.exitCode !== null && !output.includes(text)) throw new Error(output);
      return output.includes(text);
    };
    return {
      output: () => output,
      printed: (text: string) =>
        until(
          () => hasPrinted(text),
          120_000,
          () => output,
        ),
      stop: () => stop(child, 'SIGTERM'),
      /** Resolves to the exit code. */
      ended: async (): Promise<number> => (await ended)[0],
      async succeeded(): Promise<string> {
        if ((await ended)[0] !== 0) throw new Error(`${words.join(' ')}: ${output}`);
        return output;
      },
    };
  }

  await Promise.all(
    Object.entries(USERS).map(([name, id]) => start(['-e', RELAY, name, `${id}`]).printed('ready')),
  );

  /** Rejects if nothing listens there. */
  async function dial({ user, host, port, tls }: Target): Promise<Socket> {
    const socket = connect(join(directory, user)).on('error', () => {});
    socket.write(`${host} ${port}`);
    await new Promise((resolve, reject) => {
      socket.once('data', resolve).once('close', () => reject(new Error('no connection')));
    });
    if (tls === undefined) return socket;
    const [cert, key] = [tls.cert, tls.key].map((path) => path && readFileSync(path));
    return connectTls({ socket, cert, key, rejectUnauthorized: false }).on('error', () => {});
  }

  return { directory, start, dial };
}
