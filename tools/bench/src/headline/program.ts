import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';

/** The Go program in clients/. It is kept in this clone, so that two clones do not share one. */
export const PROGRAM: string = fileURLToPath(new URL('../../dist/clients', import.meta.url));

export function buildProgram(folder: string = '.', into: string = PROGRAM): void {
  const { status } = spawnSync(
    'go',
    ['build', '-trimpath', '-buildvcs=false', '-o', into, folder],
    {
      cwd: fileURLToPath(new URL('../../clients', import.meta.url)),
      env: { ...process.env, CGO_ENABLED: '0' },
      stdio: 'inherit',
    },
  );
  if (status !== 0) throw new Error('could not build tools/bench/clients; it needs Go 1.27');
}
