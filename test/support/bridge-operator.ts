// An operator at one member's admin port, for the tests of `lockstep bridge` and `doctor`.
import { execFile } from 'node:child_process';
import type { Alarm } from '../../packages/admin/src/api.ts';
import { askAsAdmin } from './as-admin.ts';
import { MAIN, type Member } from './cluster.ts';
import { memberEnvironment } from './processes.ts';

export interface Outcome {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

function run(file: string, args: readonly string[]): Promise<Outcome> {
  const env = { ...memberEnvironment(), NODE: process.execPath, MAIN };
  return new Promise((resolve) => {
    execFile(file, args, { env }, (error, stdout, stderr) =>
      resolve({ code: Number(error?.code ?? 0), stdout, stderr }),
    );
  });
}

/** Runs a command line as a shell does. */
export const paste = (line: string): Promise<Outcome> =>
  run('sh', ['-c', `lockstep() { "$NODE" "$MAIN" "$@"; }; ${line}`]);

export function operatorAt({ ports }: Member, token?: string) {
  const admin = `127.0.0.1:${ports.admin}`;
  const ask = async (path: string, body?: object) => {
    const login = token && { authorization: `Bearer ${token}` };
    const headers = { 'content-type': 'application/json', ...login };
    const init = { headers, ...(body && { method: 'POST', body: JSON.stringify(body) }) };
    const url = `http://${admin}${path}`;
    const response = await (token ? fetch(url, init) : askAsAdmin(url, body));
    return { status: response.status, ...(await response.json()) };
  };
  const lockstep = (...words: string[]) =>
    run(process.execPath, [MAIN, ...words, '--admin', admin]);
  return {
    admin,
    ask,
    lockstep,
    /** `places` by protocol; null leaves one out. */
    add(name: string, places: Record<string, string | null> = {}, more: object = {}) {
      const list = Object.entries(places).map(([protocol, location]) => ({ protocol, location }));
      return ask('/api/bridges', { action: 'add', name, places: list, ...more });
    },
    remove: (name: string) => ask('/api/bridges', { action: 'remove', name }),
    names: async (): Promise<string[]> =>
      (await ask('/api/bridges')).bridges.map(({ name }) => name),
    alarm: async (id: string): Promise<Alarm | undefined> =>
      (await ask('/api/cluster')).alarms.find((alarm) => alarm.id === id),
    async doctor(): Promise<(id: string) => Alarm[]> {
      const { findings } = JSON.parse((await lockstep('doctor', '--json')).stdout);
      return (id) => findings.filter((finding) => finding.id === id);
    },
  };
}

export type Operator = ReturnType<typeof operatorAt>;
