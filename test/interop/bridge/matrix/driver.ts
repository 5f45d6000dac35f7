// A driver is a process that runs the libraries of one language. It reads the lines
// `ID acquire RECIPE NAME`, `ID renew` and `ID release`, and answers each with `ID ok` or
// `ID error TEXT`. An ID is one contender, and contenders run concurrently.
import type { ChildProcess } from 'node:child_process';
import { createInterface } from 'node:readline';
import { spawnTied } from '../../../support/processes.ts';
import { clientEnvironment } from '../../consul/servers.ts';
import { type Hold, LEASE_MS, POLL_MS, SESSION_MS, type Stage } from './contender.ts';

/** Starts a process that ends with the stage. */
export function start(stage: Stage, [program, ...args]: readonly string[]): ChildProcess {
  const { etcd, ZooKeeper, Redis, Consul } = stage.addresses;
  const addresses = { ETCD: etcd, ZOOKEEPER: ZooKeeper, REDIS: Redis, CONSUL: Consul };
  const times = { SESSION_MS: `${SESSION_MS}`, LEASE_MS: `${LEASE_MS}`, POLL_MS: `${POLL_MS}` };
  const { secret } = stage;
  const login = secret && { ETCDCTL_USER: `pay:${secret}`, CONSUL_HTTP_TOKEN: secret };
  const env = { ...clientEnvironment(Consul), ...addresses, ...times, ...login };
  const child = spawnTied(program!, args, { env });
  stage.signal.addEventListener('abort', () => child.kill('SIGKILL'));
  child.stdin!.on('error', () => undefined);
  return child;
}

export class Driver {
  readonly #process: ChildProcess;
  readonly #waiting = new Map<string, (answer: string) => void>();
  readonly #ended: Promise<string>;
  #contenders = 0;

  constructor(child: ChildProcess) {
    this.#process = child;
    createInterface(this.#process.stdout!).on('line', (line) => {
      const [, id = '', answer = ''] = /^(\d+) (ok|error .*)$/.exec(line) ?? [];
      this.#waiting.get(id)?.(answer);
    });
    let errors = '';
    this.#process.stderr!.on('data', (bytes: Buffer) => {
      errors = `${errors}${bytes}`.slice(-1000);
    });
    this.#ended = new Promise((resolve) => {
      this.#process.once('close', () => resolve(`error the driver has ended: ${errors}`));
    });
  }

  async acquire(recipe: string, name: string): Promise<Hold> {
    const id = String(++this.#contenders);
    await this.ask(id, `acquire ${recipe} ${name}`);
    return { renew: () => this.ask(id, 'renew'), release: () => this.ask(id, 'release') };
  }

  async ask(id: string, request: string): Promise<void> {
    const answered = new Promise<string>((resolve) => this.#waiting.set(id, resolve));
    this.#process.stdin!.write(`${id} ${request}\n`);
    const answer = await Promise.race([answered, this.#ended]);
    if (answer !== 'ok') throw new Error(answer.slice('error '.length));
  }
}
