// The tarball carries its dependencies in a node_modules folder, which Yarn's Plug'n'Play does not
// search. Its hooks cannot be unloaded, and would also reach our workers and child processes.
import { spawn } from 'node:child_process';
import { constants } from 'node:os';
import { inheritedDescriptors, wouldExecveCloseFiles } from './inherited-descriptors.ts';

const HOOKS =
  /(?:-r|--require|--(?:experimental-)?loader)[ =](?:"[^"]*\.pnp\.[\w.]+"|\S*\.pnp\.[\w.]+)/g;

type Execve = (file: string, args: readonly string[], env: NodeJS.ProcessEnv) => never;

/** Runs this command again in a Node.js without Yarn's hooks. */
export function restartWithoutPnp(): void {
  const options = process.env.NODE_OPTIONS ?? '';
  const rest = options.replace(HOOKS, '');
  // Hooks under another name would restart the command for ever.
  const env = { ...process.env, NODE_OPTIONS: rest === options ? '' : rest };
  const args = process.argv.slice(1);
  const { execve } = process as { execve?: Execve };
  if (process.platform !== 'win32' && !wouldExecveCloseFiles()) {
    execve?.(process.execPath, [process.execPath, ...args], env);
  }

  const kept = [0, 1, 2, ...inheritedDescriptors()];
  const stdio = Array.from({ length: Math.max(...kept) + 1 }, (_, descriptor) =>
    kept.includes(descriptor) ? descriptor : ('ignore' as const),
  );
  const child = spawn(process.execPath, args, { env, stdio });
  // The terminal sends Ctrl-C to the child too, and a second one would force its exit.
  process.on('SIGINT', () => {});
  process.on('SIGTERM', () => child.kill('SIGTERM'));
  child.on('exit', (code, signal) => process.exit(code ?? 128 + constants.signals[signal!]));
}
