import type { ChildProcess } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import type { ClientRequest, IncomingMessage } from 'node:http';
import { Agent, request } from 'node:https';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { TestAuthority } from '../../support/certificates.ts';
import { freePort } from '../../support/ports.ts';
import { spawnTied } from '../../support/processes.ts';
import { TOOLS } from '../../support/tools.ts';
import { until } from '../../support/until.ts';

const PROGRAM = join(TOOLS, 'kubernetes/bin/kube-apiserver');
const TOKEN = 'operator';

/** What tests read of an object, of a list of them, and of a refusal. */
export interface KubeObject {
  readonly metadata: {
    readonly name: string;
    readonly resourceVersion: string;
    readonly continue?: string;
    readonly remainingItemCount?: number;
  };
  readonly data?: Readonly<Record<string, string>>;
  readonly items?: readonly KubeObject[];
  readonly code?: number;
  readonly reason?: string;
}

export interface Answer {
  readonly status: number;
  readonly body: KubeObject;
}

export interface Change {
  readonly type: 'ADDED' | 'MODIFIED' | 'DELETED' | 'BOOKMARK' | 'ERROR';
  readonly object: KubeObject;
}

/** A kube-apiserver on loopback, and an operator who may do everything there. */
export class KubeApi {
  readonly #port: number;
  readonly #agent: Agent;
  readonly #child: ChildProcess;
  /** Its log, line by line. */
  readonly log: string[] = [];

  private constructor(port: number, ca: string, child: ChildProcess) {
    this.#port = port;
    this.#agent = new Agent({ keepAlive: true, ca: readFileSync(ca) });
    this.#child = child;
    createInterface({ input: child.stderr! }).on('line', (line) => this.log.push(line));
  }

  /** Servers with the same authority and the same etcd are servers of one cluster. */
  static async start(
    authority: TestAuthority,
    etcdPorts: readonly number[],
    flags: readonly string[] = [],
  ): Promise<KubeApi> {
    const port = await freePort();
    const served = await authority.issueLocal(`apiserver-${port}`);
    const accounts = join(authority.directory, 'accounts');
    if (!existsSync(`${accounts}.pem`)) await authority.issue('accounts');
    const tokens = join(authority.directory, 'tokens.csv');
    writeFileSync(tokens, `${TOKEN},operator,1,system:masters\n`);
    const child = spawnTied(
      PROGRAM,
      [
        `--etcd-servers=${etcdPorts.map((each) => `http://127.0.0.1:${each}`).join()}`,
        ...['--bind-address=127.0.0.1', `--secure-port=${port}`],
        // Objects may not carry a loopback address; nobody connects to this one.
        '--advertise-address=192.0.2.1',
        ...[`--tls-cert-file=${served.cert}`, `--tls-private-key-file=${served.key}`],
        ...[`--token-auth-file=${tokens}`, '--authorization-mode=AlwaysAllow'],
        '--service-account-issuer=https://kubernetes.default.svc',
        ...[
          `--service-account-key-file=${accounts}.pem`,
          `--service-account-signing-key-file=${accounts}-key.pem`,
        ],
        '--service-cluster-ip-range=10.96.0.0/16',
        ...flags,
      ],
      { stdio: ['ignore', 'ignore', 'pipe'] },
    );
    const api = new KubeApi(port, authority.ca, child);
    const lastWords = (): string => api.log.slice(-50).join('\n');
    await until(
      () => {
        if (child.exitCode !== null) throw new Error(lastWords());
        return api.ready();
      },
      120_000,
      lastWords,
    );
    return api;
  }

  get helmFlags(): string[] {
    return [`--kube-apiserver=https://127.0.0.1:${this.#port}`, `--kube-token=${TOKEN}`];
  }

  async stop(): Promise<void> {
    this.#agent.destroy();
    const gone = new Promise((resolve) => this.#child.once('close', resolve));
    if (this.#child.exitCode === null && this.#child.kill('SIGKILL')) await gone;
  }

  #open(method: string, path: string, type = 'application/json'): ClientRequest {
    return request({
      ...{ host: '127.0.0.1', port: this.#port, agent: this.#agent, method, path },
      headers: { authorization: `Bearer ${TOKEN}`, 'content-type': type },
    });
  }

  /** Without an answer the status is 0: nobody knows what became of the request. */
  ask(method: string, path: string, body?: object, type?: string): Promise<Answer> {
    return new Promise((resolve) => {
      const failed = () => resolve({ status: 0, body: {} as KubeObject });
      const asked = this.#open(method, path, type).once('error', failed);
      asked.once('response', (response: IncomingMessage) => {
        let text = '';
        response.setEncoding('utf8').on('data', (part: string) => {
          text += part;
        });
        response.once('error', failed).once('end', () => {
          const isJson = response.headers['content-type']?.includes('json');
          resolve({ status: response.statusCode!, body: isJson ? JSON.parse(text) : {} });
        });
      });
      asked.end(body && JSON.stringify(body));
    });
  }

  /** What it says of itself, its connection to etcd included. */
  async ready(): Promise<boolean> {
    return (await this.ask('GET', '/readyz')).status === 200;
  }

  /** Calls back with each change until the server or the returned function ends the watch. */
  watch(path: string, onChange: (change: Change) => void, onEnd: () => void): () => void {
    const asked = this.#open('GET', path).once('close', onEnd);
    asked.on('error', () => {});
    asked.once('response', (response: IncomingMessage) => {
      const lines = createInterface({ input: response }).on('error', () => {});
      lines.on('line', (line) => onChange(JSON.parse(line)));
    });
    asked.end();
    return () => asked.destroy();
  }
}
