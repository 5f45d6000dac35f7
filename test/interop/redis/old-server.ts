// A real Redis to move away from, and a link to it that a test can stop at a chosen command.
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePort } from '../../support/ports.ts';
import { spawnTied } from '../../support/processes.ts';
import { Redis, type Reply } from '../../support/redis.ts';
import { until } from '../../support/until.ts';
import { REDIS_SERVER } from '../redis-targets.ts';

export interface OldOptions {
  readonly lines?: readonly string[];
  readonly program?: string;
  /** It is started with the lines as arguments. */
  readonly lacksFile?: boolean;
  readonly password?: string;
}

export class OldRedis {
  readonly host = '127.0.0.1';
  readonly port: number;
  readonly #options: OldOptions;
  readonly #directory = mkdtempSync(join(tmpdir(), 'old-redis-'));
  readonly #args: string[];
  #child: ChildProcess | undefined;

  private constructor(port: number, options: OldOptions) {
    const { lines = [], lacksFile, password } = options;
    const all = [`port ${port}`, 'bind 127.0.0.1', `dir ${this.#directory}`, ...lines];
    if (password !== undefined) all.push(`requirepass ${password}`, `masterauth ${password}`);
    const file = join(this.#directory, 'redis.conf');
    writeFileSync(file, all.join('\n'));
    this.port = port;
    this.#options = options;
    this.#args = lacksFile ? all.flatMap((line) => `--${line}`.split(' ')) : [file];
    if (lines.some((line) => line.startsWith('sentinel'))) this.#args.push('--sentinel');
  }

  static async start(options: OldOptions = {}): Promise<OldRedis> {
    const server = new OldRedis(await freePort(), options);
    await server.restart();
    return server;
  }

  async restart(): Promise<void> {
    await this.kill();
    const program = this.#options.program ?? REDIS_SERVER!;
    this.#child = spawnTied(program, this.#args, { stdio: 'ignore' });
    await until(async () => (await this.call('PING').catch(() => '')) === 'PONG', 60_000);
  }

  /** One command, on a connection of its own. */
  async call(...words: (string | number)[]): Promise<Reply> {
    const client = await Redis.open(this.port);
    const { password } = this.#options;
    if (password !== undefined) await client.call('AUTH', password);
    const reply = await client.call(...words);
    await client.call('QUIT').finally(() => client.close());
    return reply;
  }

  async takesWrites(): Promise<boolean> {
    return (await this.call('DEL', 'absent')) === 0;
  }

  async kill(): Promise<void> {
    const child = this.#child;
    this.#child = undefined;
    if (child?.kill('SIGKILL')) await once(child, 'close');
  }

  async close(): Promise<void> {
    await this.kill();
    rmSync(this.#directory, { recursive: true, force: true });
  }
}

/** Bytes that the link keeps back, with all that follows them in that direction. */
export interface Caught {
  /** Lets them go on. */
  release(): void;
  /** Closes Lockstep's side only: the bytes can still reach the server later. */
  cut(): void;
  /** Delivers them after a cut. Resolves when the server has closed the connection. */
  deliverLate(): Promise<void>;
}

export class Link {
  readonly host = '127.0.0.1';
  readonly #sockets = new Set<Socket>();
  readonly #server = createServer({ allowHalfOpen: true, noDelay: true });
  #trap: { pattern: RegExp; caught(bytes: Caught): void } | undefined;

  static async to(port: number): Promise<Link> {
    const link = new Link();
    link.#server.on('connection', (near) => {
      const far = connect({ port, host: link.host, allowHalfOpen: true, noDelay: true });
      link.#carry(near, far);
      link.#carry(far, near);
    });
    await once(link.#server.listen(0, link.host), 'listening');
    return link;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  /** Catches the next chunk that matches, in either direction. Words are joined by spaces. */
  catch(pattern: RegExp): Promise<Caught> {
    return new Promise((caught) => {
      this.#trap = { pattern, caught };
    });
  }

  close(): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #carry(from: Socket, to: Socket): void {
    // The report before a cut-over sends some of the same commands.
    let isReport = false;
    let kept: Buffer[] | undefined;
    const release = (): void => {
      to.write(Buffer.concat(kept ?? []));
      kept = undefined;
      if (from.readableEnded || from.destroyed) to.end();
    };
    const deliverLate = async (): Promise<void> => {
      release();
      await until(() => to.destroyed, 60_000);
    };
    this.#sockets.add(from);
    from.on('error', () => undefined);
    for (const event of ['end', 'close']) from.on(event, () => kept ?? to.end());
    from.on('data', (chunk: Buffer) => {
      isReport ||= chunk.includes('\r\nlockstep-admin\r\n');
      const trap = kept || isReport ? undefined : this.#trap;
      if (trap?.pattern.test(chunk.toString('latin1').replace(/\r\n(\$\d+\r\n)?/g, ' '))) {
        [this.#trap, kept] = [undefined, []];
        trap.caught({ release, cut: () => from.destroy(), deliverLate });
      }
      if (kept) kept.push(chunk);
      else to.write(chunk);
    });
  }
}

/** The first command of each step of a cut-over. */
export const STEPS = {
  survey: /SETNAME lockstep-cut-over/,
  fence: /SET min-replicas-to-write 1000000/,
  copy: /COUNT 500/,
  switch: /GET notify-keyspace-events/,
  undo: /SET min-replicas-to-write 0/,
} as const;
