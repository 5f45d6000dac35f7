// A Debian guest under QEMU, made by `.ci/install-machine`. It cannot open a connection to the
// outside, and the host reaches it only through forwarded loopback ports.
import { type ChildProcess, execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { afterAll } from 'vitest';
import { freePort } from '../support/ports.ts';
import { spawnTied } from '../support/processes.ts';
import { blockOf } from '../support/service.ts';
import { TOOLS } from '../support/tools.ts';
import { until } from '../support/until.ts';

export const MACHINE: string = join(TOOLS, 'machine');
/** The guest's address, which is that of n1 in the docs. */
export const ADDRESS = '10.0.0.1';
/** How long one step may take in the guest. */
export const STEP_MS = 1_800_000;

/** The cluster page's `lockstep init`, for n1 alone: one emulated processor is too slow for three. */
export const INIT: string = blockOf('operations/cluster.md', `lockstep init n1=${ADDRESS}`)
  .replace(/ n[23]=\S+/g, '')
  .trim();

/** A test file's temporary directory. Guests can read `share`, at the same path as the host. */
export class Workspace {
  readonly directory: string = mkdtempSync(join(tmpdir(), 'lockstep-guest-'));
  readonly share: string = join(this.directory, 'share');
  readonly shareDisk: string = join(this.directory, 'share.img');
  readonly consoleFile: string = join(this.directory, 'console.txt');

  constructor() {
    mkdirSync(this.share);
    writeFileSync(this.consoleFile, '');
    afterAll(() => rmSync(this.directory, { recursive: true, force: true }));
  }

  /** Call it once `share` is complete. */
  makeShareDisk(): void {
    execFileSync('mkfs.ext4', ['-q', '-d', this.share, this.shareDisk, '2G']);
  }
}

export interface GuestOptions {
  /** `agent` boots several times faster, with a network and nothing else. */
  readonly init: 'systemd' | 'agent';
  /** The guest's ports that the host connects to. */
  readonly ports?: readonly number[];
  /** Image files that keep what the guest writes. They are /dev/nvme0n3 and following. */
  readonly disks?: readonly string[];
}

export class Guest {
  /** The host's port for each of `options.ports`. */
  readonly ports: readonly number[];
  readonly #workspace: Workspace;
  readonly #qemu: ChildProcess;
  readonly #lines: string[] = [];
  #errors = '';
  #isOff = false;

  private constructor(workspace: Workspace, ports: readonly number[], args: readonly string[]) {
    this.#workspace = workspace;
    this.ports = ports;
    this.#qemu = spawnTied('qemu-system-x86_64', args);
    this.#qemu.once('close', () => {
      this.#isOff = true;
    });
    this.#qemu.stderr!.on('data', (bytes: Buffer) => {
      this.#errors += bytes;
    });
    createInterface(this.#qemu.stdout!).on('line', (line) => this.#lines.push(line));
  }

  /** Each new guest starts from the same root disk. */
  static async boot(workspace: Workspace, options: GuestOptions): Promise<Guest> {
    const { init, ports = [], disks = [] } = options;
    const hostPorts = await Promise.all(ports.map(freePort));
    const forwards = ports.map(
      (to, i) => `,hostfwd=tcp:127.0.0.1:${hostPorts[i]}-${ADDRESS}:${to}`,
    );
    const drives = [
      `${join(MACHINE, 'root.img')},snapshot=on`,
      `${workspace.shareDisk},snapshot=on`,
      ...disks,
    ];
    const kernel = [
      'root=/dev/nvme0n1 rootwait rw console=ttyS0 quiet net.ifnames=0 mitigations=off',
      // The kernel's test of its timer can fail on a busy host.
      'no_timer_check cryptomgr.notests',
      // QEMU can then reuse the code that it has translated for an earlier process.
      'norandmaps',
      'systemd.default_timeout_start_sec=300',
      // No test needs these, and they slow the boot.
      ...['podman', 'podman.socket', 'podman-auto-update', 'podman-restart'].map(
        (name) => `systemd.mask=${name}`,
      ),
      init === 'agent' ? 'init=/usr/local/sbin/agent' : '',
    ];
    const guest = new Guest(workspace, hostPorts, [
      ...['-accel', 'tcg', '-cpu', 'Westmere,+rdrand', '-smp', '1', '-m', '2G'],
      ...['-nodefaults', '-display', 'none', '-serial', `file:${workspace.consoleFile}`],
      ...['-serial', 'stdio'],
      ...['-kernel', join(MACHINE, 'vmlinuz'), '-append', kernel.join(' ')],
      ...['-netdev', `user,id=net,restrict=on,ipv6=off,net=10.0.0.0/24${forwards.join('')}`],
      ...['-device', 'virtio-net-pci,netdev=net,romfile=', '-device', 'nvme,serial=guest'],
      // The host keeps running, so it need not sync what has left the guest.
      ...drives.flatMap((file, i) => [
        ...['-drive', `id=disk${i},if=none,format=raw,cache=unsafe,file=${file}`],
        ...['-device', `nvme-ns,drive=disk${i},nsid=${i + 1}`],
      ]),
    ]);
    try {
      await guest.#booted();
    } catch (error) {
      await guest.cutPower();
      throw error;
    }
    return guest;
  }

  /** Runs a script as root in /root, and returns its output. Throws at the first line that fails. */
  async run(script: string): Promise<string> {
    const start = performance.now();
    this.#send(script);
    const [code, encoded = ''] = (await this.#nextLine(script)).split(' ');
    const output = Buffer.from(encoded, 'base64').toString().trim();
    const seconds = Math.round((performance.now() - start) / 1000);
    if (seconds >= 20) console.log(`${seconds} s: ${script.replace(/\s+/g, ' ').slice(0, 100)}`);
    if (code !== '0') throw new Error(`${script}\nexited with ${code}:\n${output}`);
    return output;
  }

  /** Repeats a command until it succeeds. */
  waitFor(command: string): Promise<string> {
    return this.run(`until output=$({ ${command}; } 2>&1); do
      [ $SECONDS -lt 400 ] || { echo "$output"; exit 1; }
      sleep 3
    done
    echo "$output"`);
  }

  async reboot(): Promise<void> {
    this.#send('systemctl reboot; sleep infinity');
    await this.#booted();
  }

  /** Loses all that the guest's kernel has not yet written to its disks. */
  async cutPower(): Promise<void> {
    this.#qemu.kill('SIGKILL');
    await until(() => this.#isOff, STEP_MS);
  }

  async #booted(): Promise<void> {
    await until(
      () => this.#lines.splice(0).includes('booted') || this.#isOff,
      STEP_MS,
      () => `the guest did not boot:\n${this.#console()}`,
    );
    await this.run(`mount --mkdir -o ro /dev/nvme0n2 ${this.#workspace.share}`);
  }

  /** QEMU's errors, and the end of what the kernel and init have printed. */
  #console(): string {
    return this.#errors + readFileSync(this.#workspace.consoleFile, 'utf8').slice(-8000);
  }

  #send(script: string): void {
    if (this.#isOff) throw new Error(`QEMU has exited:\n${this.#console()}`);
    this.#qemu.stdin!.write(`${Buffer.from(script).toString('base64')}\n`);
  }

  async #nextLine(script: string): Promise<string> {
    const describe = (): string => `${script}\ngot no answer:\n${this.#console()}`;
    await until(() => this.#lines.length > 0 || this.#isOff, STEP_MS, describe);
    if (this.#isOff) throw new Error(describe());
    return this.#lines.shift()!;
  }
}
