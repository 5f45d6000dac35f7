// A machine that runs deploy/lockstep.service, as far as that goes without systemd: the unit's
// variables, an unprivileged user, and a state directory that only root can enter from outside.
import { type ChildProcess, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { MAIN } from './cluster.ts';
import { memberEnvironment, spawnTied } from './processes.ts';
import { isLong } from './rounds.ts';
import { ROOT } from './tarballs.ts';
import { until } from './until.ts';

const UID = 61_234;
/** Every machine's service is in this group. */
export const SHARED_GID = 61_200;
const asUser = (uid: number): string[] => [
  `--reuid=${uid}`,
  `--regid=${uid}`,
  `--groups=${SHARED_GID}`,
];
const UNIT = readFileSync(join(ROOT, 'deploy/lockstep.service'), 'utf8');

const hasRights: boolean =
  spawnSync('setpriv', [...asUser(UID), 'test', '-r', MAIN, '-a', '-x', process.execPath])
    .status === 0;

/** Whether the tests with a `Machine` run. In `.ci/long` they must, so they fail without the rights. */
export const canRunService: boolean = hasRights || (isLong && process.env.CI !== undefined);

/** The code block of a page that contains this text. */
export function blockOf(page: string, text: string): string {
  const blocks = readFileSync(join(ROOT, 'docs', page), 'utf8').matchAll(/```sh\n(.*?) *```/gs);
  const found = [...blocks].find(([, block]) => block.includes(text));
  if (found === undefined) throw new Error(`${page} has no block with '${text}'`);
  return found[1];
}

export const BOOTSTRAP: string = blockOf('install.md', 'admin/run lockstep bootstrap');

export class Machine {
  /** Stands for `/`, and is the working directory of root's shell. */
  readonly root = mkdtempSync(join(tmpdir(), 'lockstep-machine-'));
  readonly stateDirectory = join(this.root, 'var/lib/lockstep');
  /** The log of the service's last start. */
  output = '';
  readonly #env: NodeJS.ProcessEnv;
  readonly #uid: number;
  #process: ChildProcess | undefined;

  /** `env` moves ports away from the standard ones. */
  constructor(env: NodeJS.ProcessEnv = {}, uid: number = UID) {
    if (!hasRights) {
      throw new Error(`run this as root, and let other users read ${MAIN} and ${process.execPath}`);
    }
    this.#uid = uid;
    this.#env = env;
    chmodSync(this.root, 0o755);
    for (const path of ['bin', 'etc/default', 'etc/systemd/system', 'var/lib/private/lockstep']) {
      mkdirSync(join(this.root, path), { recursive: true, mode: 0o755 });
    }
    symlinkSync('private/lockstep', this.stateDirectory);
    chownSync(this.stateDirectory, uid, uid);
    chmodSync(this.stateDirectory, 0o700);
    mkdirSync(join(this.root, 'run/lockstep'), { recursive: true, mode: 0o755 });
    chownSync(join(this.root, 'run/lockstep'), uid, uid);
    this.#setPrivate(true);
    symlinkSync(join(ROOT, 'deploy'), join(this.root, 'deploy'));
    const script = `#!/bin/sh\nexec '${process.execPath}' '${MAIN}' "$@"\n`;
    writeFileSync(join(this.root, 'bin/lockstep'), script, { mode: 0o755 });
  }

  /** Runs the lines of a guide as root. Returns what they printed, and throws if one fails. */
  async follow(block: string): Promise<string> {
    let printed = '';
    for (const line of block.replaceAll('\\\n', '').trim().split('\n')) {
      const command = this.#here(line.trim())
        .replace(/^chown -R lockstep/, `chown -R ${this.#uid}`)
        .replace('$(npm root -g)/lockstep-server/', '');
      if (command === 'systemctl stop lockstep') await this.stop();
      else if (/^systemctl (start|enable --now) lockstep$/.test(command)) await this.start();
      else if (!command.startsWith('useradd ')) printed += this.shell(command);
    }
    return printed;
  }

  /** Root's files are private, as with a strict umask. */
  shell(command: string): string {
    const env = { ...memberEnvironment(), PATH: `${join(this.root, 'bin')}:${process.env.PATH}` };
    const options = { cwd: this.root, env, encoding: 'utf8', timeout: 120_000 } as const;
    const { status, stdout, stderr } = spawnSync('sh', ['-c', `umask 077; ${command}`], options);
    if (status !== 0) throw new Error(`${command} exited with ${status}: ${stdout}${stderr}`);
    return stdout;
  }

  /** Resolves when the member has opened its ports, or waits. Rejects with its log if it exits. */
  async start(): Promise<void> {
    const file = this.#here(/^EnvironmentFile=-(.*)$/m.exec(UNIT)![1]);
    const lines = [
      ...this.#here(UNIT).match(/(?<=^Environment=).*/gm)!,
      ...(existsSync(file) ? readFileSync(file, 'utf8').trim().split('\n') : []),
    ];
    const variables = Object.fromEntries(lines.map((line) => line.split(/=(.*)/)));
    const words = [...asUser(this.#uid), '--pdeathsig', 'KILL', process.execPath, MAIN, 'serve'];
    // systemd gives the service its own view of that directory.
    this.#setPrivate(false);
    const child = spawnTied('setpriv', words, {
      cwd: '/',
      env: { PATH: process.env.PATH, ...this.#env, ...variables },
    });
    this.#process = child;
    this.output = '';
    for (const stream of [child.stdout!, child.stderr!]) {
      stream.on('data', (chunk) => {
        this.output += chunk;
      });
    }
    child.once('close', () => {
      this.#process = undefined;
      this.#setPrivate(true);
    });
    const hasStarted = () => / (info|warn) \S+ (started;|is ready:|has no data) /.test(this.output);
    await until(
      () => hasStarted() || this.#process === undefined,
      90_000,
      () => this.output,
    );
    if (!hasStarted()) throw new Error(`the service exited with ${child.exitCode}: ${this.output}`);
  }

  ready(): Promise<void> {
    return until(
      () => this.output.includes(' is ready: '),
      90_000,
      () => this.output,
    );
  }

  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    if (this.#process === undefined) return;
    const closed = once(this.#process, 'close');
    this.#process.kill(signal);
    await closed;
  }

  async remove(): Promise<void> {
    await this.stop('SIGKILL');
    rmSync(this.root, { recursive: true, force: true });
  }

  #here(text: string): string {
    return text.replace(/(?<=^|[ =-])\/(etc|var|run)\//g, `${this.root}/$1/`);
  }

  #setPrivate(isPrivate: boolean): void {
    chmodSync(join(this.root, 'var/lib/private'), isPrivate ? 0o700 : 0o711);
  }
}
