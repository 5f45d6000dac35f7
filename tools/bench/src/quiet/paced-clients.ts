import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { PROGRAM } from '../headline/program.ts';
import type { Side } from '../sides.ts';

export const LOCKS_PER_SECOND = 20;
const CLIENTS = 30;

export interface PacedClients {
  /** Returns the latencies in ms. The same seed gives the same moments. */
  turn(seed: number, ms: number): Promise<number[]>;
  close(): void;
}

/** Runs clients/paced.go, with its clients spread over the members. */
export async function startPacedClients(side: Side): Promise<PacedClients> {
  const addresses = (await side.ports('etcd')).map((port) => `127.0.0.1:${port}`);
  const args = ['paced', String(LOCKS_PER_SECOND), String(CLIENTS), ...addresses];
  const child = spawn(PROGRAM, args, { stdio: ['pipe', 'pipe', 'inherit'] });
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const read = async (): Promise<number[]> => {
    const { done, value } = await lines.next();
    if (done) throw new Error(`the clients of ${side.name} failed`);
    return JSON.parse(value) as number[];
  };
  await read();
  return {
    turn(seed, ms) {
      child.stdin.write(`${seed} ${ms}\n`);
      return read();
    },
    close: () => void child.stdin.end(),
  };
}
