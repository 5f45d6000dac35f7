// The rows that are commands: one process for each contender.
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { MAIN } from '../../../support/cluster.ts';
import { spawnTied } from '../../../support/processes.ts';
import { CONSUL } from '../../consul/servers.ts';
import { type Acquire, environmentOf, type Hold, SESSION_MS, type Stage } from './contender.ts';

/** Prints a line when it holds, and holds until its input ends. */
const JOB = 'echo "held $LOCKSTEP_TOKEN"; read line; true';

async function run(stage: Stage, command: readonly string[], hasJob: boolean): Promise<Hold> {
  const child = spawnTied(command[0]!, command.slice(1), { env: environmentOf(stage) });
  stage.signal.addEventListener('abort', () => child.kill('SIGKILL'));
  child.stdin!.on('error', () => undefined);
  const closed = once(child, 'close');
  let output = '';
  child.stderr!.on('data', (bytes: Buffer) => {
    output += bytes;
  });
  async function release(): Promise<void> {
    if (hasJob) child.stdin!.end();
    else child.kill('SIGINT');
    const [code] = await closed;
    if (code !== 0) throw new Error(`exit code ${code}: ${output}`);
  }
  for await (const line of createInterface(child.stdout!)) {
    const token = /^held (\d+)$/.exec(line)?.[1];
    if (!hasJob || line.startsWith('held')) return { release, ...(token && { token: +token }) };
    output += line;
  }
  await closed;
  throw new Error(output);
}

/** Without a command, etcdctl prints its key and holds until SIGINT. */
export function etcdctl(stage: Stage, program: string, recipe: string): Acquire {
  const command = [program, `--endpoints=${stage.addresses.etcd}`, recipe];
  const last = recipe === 'lock' ? `--ttl=${SESSION_MS / 1000}` : 'proposal';
  return (name) => run(stage, [...command, name, last], false);
}

export function consulLock(stage: Stage, recipe: string): Acquire {
  return (name) => run(stage, [CONSUL, ...recipe.split(' '), '-pass-stdin', name, JOB], true);
}

export function lockstepLock(stage: Stage): Acquire {
  const flags = ['--redis', stage.addresses.Redis, '--ttl', `${SESSION_MS}ms`];
  const command = [process.execPath, MAIN, 'lock', ...flags];
  return (name) => run(stage, [...command, name, 'sh', '-c', JOB], true);
}
