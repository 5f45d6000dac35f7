// Follows docs/getting-started.md. Only the ports and the project's folder differ.

import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { readManual } from '../../support/manual.ts';
import { spawnTied } from '../../support/processes.ts';
import { run, userEnvironment } from '../../support/tarballs.ts';
import { until } from '../../support/until.ts';
import type { InstalledDemo } from './readme-example.ts';

interface Step {
  readonly commands: string;
  readonly output: string;
}

const PAGE = readManual('docs/getting-started.md');
const PROGRAM = /^```js\n(.*?)^```/ms.exec(PAGE)![1]!;
const [INSTALL, DEMO, PROJECT, FIRST, PAUSED, NEXT, RESUMED, RESULT, ...UNTESTED] = [
  ...PAGE.matchAll(/^```sh\n(.*?)^```/gms),
].map(([, block]): Step => {
  const [commands, ...lines] = block!.split('# → ');
  return { commands: commands!.trim(), output: lines.join('') };
});

const NPM_SETTINGS = ['prefer_offline=true', 'audit=false', 'update_notifier=false'];

function shell(cwd: string, commands: string, ...npmSettings: string[]): Promise<string> {
  const env = [...NPM_SETTINGS, ...npmSettings].map((setting) => `npm_config_${setting}`);
  return run(cwd, 'env', ...env, 'sh', '-ec', commands);
}

const withoutTokens = (text: string): string => text.replace(/\d+/g, 'N');

/** Resolves when the worker holds the lock. */
async function startWorker(project: string, { commands }: Step) {
  const child = spawnTied('sh', ['-c', `exec ${commands} 2>&1`], {
    cwd: project,
    env: userEnvironment(),
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  const closed = once(child, 'close');
  let printed = '';
  child.stdout!.on('data', (chunk) => {
    printed += chunk;
  });
  await until(() => printed.includes('\n'), 120_000);
  expect(printed).toContain('Press Enter');
  return {
    child,
    async pressEnter(output: string, exitCode: number): Promise<void> {
      child.stdin!.write('\n');
      const [code] = await closed;
      expect([withoutTokens(printed), code]).toEqual([withoutTokens(output), exitCode]);
    },
  };
}

/** The page's first step. Returns the folder that has the `lockstep` command. */
export async function installAsInTutorial(clone: string, prefix: string): Promise<string> {
  await shell(clone, INSTALL!.commands, `prefix=${prefix}`);
  return join(prefix, 'bin');
}

/** The steps after `lockstep demo`. SIGSTOP and SIGCONT stand for Ctrl-Z and `fg`. */
export async function followTutorial(
  demo: InstalledDemo,
  clone: string,
  project: string,
): Promise<void> {
  expect([DEMO!.commands, RESUMED!.commands, UNTESTED]).toEqual(['lockstep demo', 'fg', []]);
  await shell(clone, PROJECT!.commands.replaceAll('../first-lock', `'${project}'`));
  const program = PROGRAM.replace(/(?<=127\.0\.0\.1:)\d+/g, (port) => `${demo.port(Number(port))}`);
  writeFileSync(join(project, 'write.mjs'), program);

  await (await startWorker(project, FIRST!)).pressEnter(FIRST!.output, 0);
  const paused = await startWorker(project, PAUSED!);
  paused.child.kill('SIGSTOP');
  await (await startWorker(project, NEXT!)).pressEnter(NEXT!.output, 0);
  paused.child.kill('SIGCONT');
  await paused.pressEnter(PAUSED!.output + RESUMED!.output, 1);
  expect(await shell(project, RESULT!.commands)).toBe(RESULT!.output);
}
