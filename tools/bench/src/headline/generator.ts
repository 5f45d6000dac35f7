import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { cpuMs, mainThreadsMs, type Side } from '../sides.ts';
import { PROGRAM } from './program.ts';
import { type Clients, PROTOCOL_OF } from './rows.ts';

const SETTLE_MS = 100;
const NODE_CLIENTS = [process.execPath, `${import.meta.dirname}/node-clients.js`];

export interface Turn {
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** Processor time of all servers of the side, per operation. */
  readonly cpuMicros: number;
  /** The same for the busiest member's main thread. NaN for a baseline. */
  readonly threadMicros: number;
}

/** The clients of one side. They stay connected between turns. */
export interface Generator {
  turn(ms: number): Promise<Turn>;
  close(): Promise<void>;
}

export async function startGenerator(side: Side, load: Clients): Promise<Generator> {
  const protocol = PROTOCOL_OF[load.workload];
  const ports = await side.ports(protocol);
  const spread = ports.map((port) => `127.0.0.1:${port}`);
  const addresses = {
    leader: spread.slice(0, 1),
    follower: spread.slice(-1),
    spread,
    all: [spread.join()],
  }[load.members];
  const args = [load.workload, String(load.clients), ...addresses];
  const [program, ...first] = load.workload.startsWith('node-') ? NODE_CLIENTS : [PROGRAM];
  const child = spawn(program!, [...first, ...args], { stdio: ['pipe', 'pipe', 'inherit'] });
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const read = async (): Promise<string> => {
    const { done, value } = await lines.next();
    if (done) throw new Error(`the ${load.workload} clients of ${side.name} failed`);
    return value;
  };
  await read();
  return {
    async turn(ms) {
      const [before, threadsBefore] = [cpuMs(side), mainThreadsMs(side)];
      child.stdin.write(`${SETTLE_MS} ${Math.ceil(ms)}\n`);
      const result = JSON.parse(await read()) as Turn & { operations: number };
      const micros = (usedMs: number): number => (usedMs * 1000) / result.operations;
      const busiestMs = Math.max(...mainThreadsMs(side).map((now, i) => now - threadsBefore[i]!));
      return {
        ...result,
        cpuMicros: micros(cpuMs(side) - before),
        threadMicros: micros(busiestMs),
      };
    },
    async close() {
      child.stdin.end();
      await lines.next();
      if ((await side.ports(protocol))[0] === ports[0]) return;
      console.error(`bench: the leader of ${side.name} changed during ${load.workload}; repeat it`);
    },
  };
}
