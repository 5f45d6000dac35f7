// The programs that run the shared scenarios. program.py has the same commands for Python.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { type Client, connect, type Hold, type LockLostError } from '@lockstep/client';
import { spawnTied } from '../../support/processes.ts';
import { pythonWithClient } from '../../support/python-client.ts';
import { here } from '../bridge/programs.ts';

/** Durations are in milliseconds, and `tls` has file names. */
export interface Connect {
  readonly endpoints: string;
  readonly timeout?: number;
  readonly grace?: number;
  readonly secret?: string;
  readonly tls?: { readonly ca: string; readonly cert: string; readonly key: string };
}

export type Times = Partial<Record<'ttl' | 'margin' | 'wait', number>>;

/** What one call of `withLock` or `lead` has seen. Its work lasts until `finish`. */
export interface Seen {
  readonly tokens: number[];
  /** Those of `stopping`, `signal` and `valid` that apply to the last hold. */
  readonly flags: string;
  /** `pending`, `ok`, or the error's class and reason. */
  readonly outcome: string;
}

export interface Program {
  /** Resolves to an outcome. */
  connect(client: string, options: Connect): Promise<string>;
  close(client: string): Promise<unknown>;
  begin(id: string, client: string, how: 'lock' | 'lead', name: string, times: Times): unknown;
  seen(id: string): Promise<Seen>;
  finish(id: string, how: 'return' | 'throw'): unknown;
  /** Resolves to what the program has written to stderr. */
  stop(): Promise<string>;
}

const outcomeOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'ok',
    ({ name, reason = '' }: LockLostError | { name: string; reason?: string }) =>
      `${name} ${reason}`.trim(),
  );

function flagsOf(hold: Hold): string {
  const fired = (['stopping', 'signal'] as const).filter((name) => hold[name].aborted);
  try {
    hold.assertHeld();
    return [...fired, 'valid'].join(' ');
  } catch {
    return fired.join(' ');
  }
}

export function inNode(): Program {
  const clients = new Map<string, Client>();
  const calls = new Map<string, { holds: Hold[]; outcome: string }>();
  const endings = new Map<string, (how: string) => void>();
  return {
    connect(id, { tls: files, ...options }) {
      const tls =
        files && Object.fromEntries(Object.entries(files).map(([k, v]) => [k, readFileSync(v)]));
      return outcomeOf(connect({ ...options, tls }).then((client) => clients.set(id, client)));
    },
    close: async (id) => clients.get(id)?.close(),
    begin(id, client, how, name, times) {
      const call = { holds: [] as Hold[], outcome: 'pending' };
      calls.set(id, call);
      async function work(hold: Hold): Promise<void> {
        call.holds.push(hold);
        const ending = await new Promise((resolve) => endings.set(id, resolve));
        if (ending === 'throw') throw new SyntaxError();
      }
      const running = clients.get(client)![how === 'lock' ? 'withLock' : how](name, times, work);
      void outcomeOf(running).then((outcome) => Object.assign(call, { outcome }));
    },
    async seen(id) {
      const { holds, outcome } = calls.get(id)!;
      const flags = holds.slice(-1).map(flagsOf).join();
      return { tokens: holds.map(({ token }) => token), flags, outcome };
    },
    finish: (id, how) => endings.get(id)?.(how),
    stop: async () => '',
  };
}

export function inPython(style: 'threads' | 'asyncio'): Program {
  const [file, ...args] = pythonWithClient();
  const child = spawnTied(file!, [...args, '-Wdefault', here('../python/program.py'), style]);
  let errors = '';
  child.stderr!.on('data', (bytes) => {
    errors += bytes;
  });
  const ended = once(child, 'close');
  const waiting: ((answer: never) => void)[] = [];
  createInterface(child.stdout!).on('line', (line) => {
    const [number, answer] = JSON.parse(line);
    waiting[number]!(answer as never);
  });
  const command =
    (name: string) =>
    (...words: unknown[]) =>
      new Promise<never>((resolve, reject) => {
        child.stdin!.write(`${JSON.stringify([waiting.push(resolve) - 1, name, ...words])}\n`);
        void ended.then(() => reject(new Error(`program.py has ended: ${errors}`)));
      });
  return {
    connect: command('connect'),
    close: command('close'),
    begin: command('begin'),
    seen: command('seen'),
    finish: command('finish'),
    async stop() {
      child.stdin!.end();
      await ended;
      return errors;
    },
  };
}
