// A real Redis to move away from, and a link to it that a test can stop at a chosen command.

import type { Socket } from 'node:net';
import { Server } from '../../support/launcher.ts';
import { redis } from '../../support/originals.ts';
import { freePort } from '../../support/ports.ts';
import { Redis, type Reply } from '../../support/redis.ts';
import { Relay } from '../../support/relay.ts';
import { until } from '../../support/until.ts';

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
  readonly #server: Server;

  private constructor(port: number, options: OldOptions) {
    const { program, lacksFile, password } = options;
    const lines = [...(options.lines ?? [])];
    if (password !== undefined) lines.push(`requirepass ${password}`, `masterauth ${password}`);
    const flags = lines.flatMap((line) => `--${line}`.split(' '));
    this.port = port;
    this.#options = options;
    this.#server = new Server(redis({ program, port, ...(lacksFile ? { flags } : { lines }) }));
  }

  static async start(options: OldOptions = {}): Promise<OldRedis> {
    const server = new OldRedis(await freePort(), options);
    await server.restart();
    return server;
  }

  async restart(): Promise<void> {
    await this.kill();
    await this.#server.serve(async () => (await this.call('PING')) === 'PONG', 60_000);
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

  kill(): Promise<void> {
    return this.#server.halt();
  }

  close(): Promise<void> {
    return this.#server.stop();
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
  #relay!: Relay;
  #trap: { pattern: RegExp; caught(bytes: Caught): void } | undefined;

  static async to(port: number): Promise<Link> {
    const link = new Link();
    const serve = (near: Socket, relay: Relay): void => {
      const far = relay.connect(port, true);
      link.#carry(near, far);
      link.#carry(far, near);
    };
    link.#relay = await Relay.open(serve, { allowHalfOpen: true });
    return link;
  }

  get port(): number {
    return this.#relay.port;
  }

  /** Catches the next chunk that matches, in either direction. Words are joined by spaces. */
  catch(pattern: RegExp): Promise<Caught> {
    return new Promise((caught) => {
      this.#trap = { pattern, caught };
    });
  }

  close(): void {
    this.#relay.close();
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
