// Members of etcd, and the Lockstep members that take their places with the same flags.
import { execFile } from 'node:child_process';
import { renameSync } from 'node:fs';
import { join } from 'node:path';
import { BIN, Member } from '../../../support/cluster.ts';
import { accepts, Server } from '../../../support/launcher.ts';
import { etcd } from '../../../support/originals.ts';
import { freePorts } from '../../../support/ports.ts';
import { memberEnvironment } from '../../../support/processes.ts';
import { pass, until } from '../../../support/until.ts';

export interface Ran {
  readonly ok: boolean;
  /** stdout, then stderr. */
  readonly output: string;
}

export function run(program: string, args: readonly string[]): Promise<Ran> {
  const options = { env: { ...memberEnvironment(), ETCDCTL_API: '3' }, timeout: 600_000 };
  return new Promise((resolve) => {
    execFile(program, args, options, (error, stdout, stderr) =>
      resolve({ ok: error === null, output: stdout + stderr }),
    );
  });
}

export const snapshot = (...args: string[]): Promise<Ran> =>
  run(process.execPath, [BIN, 'snapshot', ...args]);

/** One machine, which first runs etcd and then Lockstep. */
export interface Machine {
  readonly name: string;
  readonly port: number;
  readonly dataDirectory: string;
  readonly etcd: Server;
  readonly lockstep: Member;
  /** etcd's flags. */
  readonly flags: readonly string[];
  isEtcdHealthy(): Promise<boolean>;
}

const schemeOf = (flags: readonly string[]): string =>
  flags.some((flag) => flag.startsWith('--cert-file')) ? 'https' : 'http';

export class Machines {
  readonly all: readonly Machine[];
  readonly #program: string;

  private constructor(program: string, all: readonly Machine[]) {
    this.#program = program;
    this.all = all;
  }

  /** With certificates in `flags`, clients and peers use TLS. */
  static async start(program: string, count: number, flags: string[] = []): Promise<Machines> {
    const scheme = schemeOf(flags);
    const ports = await freePorts(4 * count);
    const peers = ports.slice(0, count).map((port) => `${scheme}://127.0.0.1:${port}`);
    const machines = new Machines(
      program,
      peers.map((peer, node): Machine => {
        const [port = 0, admin = 0, metrics = 0] = ports.slice(count + 3 * node);
        const health = `http://127.0.0.1:${metrics}`;
        const own = [...flags, '--listen-metrics-urls', health];
        const client = `${scheme}://127.0.0.1:${port}`;
        const launch = etcd({ program, client, peer, peers, node, flags: own });
        const server = new Server(launch);
        const given = launch(server.directory).command.slice(1);
        const name = `n${node + 1}`;
        const others = ['--listen-redis=none', '--listen-zookeeper=none'];
        const args = [...given, ...others, `--listen-admin=http://127.0.0.1:${admin}`];
        const lockstep = new Member(
          name,
          { peer: 0, etcd: port, zookeeper: 0, redis: 0, admin },
          args,
        );
        lockstep.main = BIN;
        const isEtcdHealthy = () =>
          fetch(`${health}/health`).then(
            ({ ok }) => ok,
            () => false,
          );
        const dataDirectory = join(server.directory, 'data');
        return { name, port, dataDirectory, etcd: server, lockstep, flags: given, isEtcdHealthy };
      }),
    );
    await machines.startEtcd().catch(async (error: unknown) => {
      await machines.remove();
      throw error;
    });
    return machines;
  }

  async startEtcd(): Promise<void> {
    for (const machine of this.all) machine.etcd.start();
    for (const { isEtcdHealthy, port } of this.all) {
      await until(async () => (await isEtcdHealthy()) && accepts(port), 120_000);
    }
  }

  async stopEtcd(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    await Promise.all(this.all.map((machine) => machine.etcd.halt(signal)));
  }

  /** As the guide says, because etcd waits many seconds for open watches. */
  async stopEtcdQuickly(): Promise<void> {
    await Promise.race([this.stopEtcd(), pass(2000)]);
    await this.stopEtcd('SIGKILL');
  }

  /**
   * As the guide says for TLS, where an orderly stop can end the watches of Go's client. After the
   * kill, etcd applies the rest of its log on ports that no client knows.
   */
  async stopEtcdUnseen(): Promise<void> {
    await this.stopEtcd('SIGKILL');
    const ports = await freePorts(this.all.length);
    const hidden = this.all.map(({ flags }, i) => {
      const listen = `--listen-client-urls=https://127.0.0.1:${ports[i]}`;
      return new Server(() => ({ command: [this.#program, ...flags, listen] })).start();
    });
    try {
      for (const { isEtcdHealthy } of this.all) await until(isEtcdHealthy, 120_000);
      await Promise.race([Promise.all(hidden.map((one) => one.halt('SIGTERM'))), pass(2000)]);
    } finally {
      await Promise.all(hidden.map((one) => one.stop()));
    }
  }

  /** Each from its own directory, with no flag. */
  restore(): Promise<Ran[]> {
    return Promise.all(this.all.map(({ dataDirectory }) => snapshot('restore', dataDirectory)));
  }

  async startLockstep(machines = this.all): Promise<void> {
    for (const { lockstep } of machines) lockstep.start();
    for (const { lockstep } of machines) {
      await until(
        () => lockstep.healthy(),
        120_000,
        () => lockstep.output,
      );
    }
  }

  /** The guide's rollback, from running Lockstep members. `save` gets a port and a file's path. */
  async rollBack(save: (port: number, file: string) => Promise<unknown>): Promise<void> {
    await Promise.all(this.all.map(({ lockstep }) => lockstep.stop('SIGTERM')));
    // On other ports, no client can write after the snapshot.
    const ports = await freePorts(this.all.length);
    const hidden = this.all.map(({ lockstep, flags }, i) => {
      const listen = `--listen-etcd=${schemeOf(flags)}://127.0.0.1:${ports[i]}`;
      const args = [...lockstep.args.slice(1), listen];
      const member = new Member(lockstep.name, { ...lockstep.ports, etcd: ports[i]! }, args);
      return Object.assign(member, { main: BIN });
    });
    const saved = join(this.all[0]!.etcd.directory, 'back.db');
    try {
      for (const member of hidden) member.start();
      await until(() => hidden[0]!.healthy(), 180_000);
      await save(ports[0]!, saved);
    } finally {
      await Promise.all(hidden.map((member) => member.stop('SIGTERM')));
    }
    // etcd 3.4 has no etcdutl, and restores with etcdctl.
    const tool = this.#program.replace(/etcd(-v[^/]*)?$/, (_, version) =>
      version ? `etcdutl${version}` : 'etcdctl',
    );
    for (const { dataDirectory, flags } of this.all) {
      renameSync(dataDirectory, `${dataDirectory}-old`);
      const forming = flags.flatMap((flag, i) =>
        /^--(name|data-dir|initial-)/.test(flag) ? [flag, flags[i + 1]!] : [],
      );
      // With its former id and a lower term, Patroni would take the cluster for stale.
      forming.push('--initial-cluster-token=rolled-back');
      const { ok, output } = await run(tool, ['snapshot', 'restore', saved, ...forming]);
      if (!ok) throw new Error(output);
    }
    await this.startEtcd();
  }

  async remove(): Promise<void> {
    await Promise.all(this.all.map(({ lockstep }) => lockstep.stop()));
    await Promise.all(this.all.map((machine) => machine.etcd.stop()));
  }
}

export const fingerprintIn = ({ output }: Ran): string | undefined =>
  /fingerprint ([0-9a-f]{12})/.exec(output)?.[1];
