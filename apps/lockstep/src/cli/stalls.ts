import { printable } from '@lockstep/model';
import type { Command } from 'commander';

/**
 * The commands that work on files. The others limit each request to a server. The action of `serve`
 * ends when the member has opened its ports.
 */
const ON_FILES = /^(backup (?!status)|snapshot|recover|init|certs|config|serve)/;

const wordsOf = (command: Command): string[] =>
  command.parent === null ? [] : [...wordsOf(command.parent), command.name()];

/** Only for a program that has its process to itself. */
export function limitStalls(program: Command): Command {
  let dismiss: (() => void) | undefined;
  return program
    .hook('preAction', async (_, command) => {
      const name = wordsOf(command).join(' ');
      if (!ON_FILES.test(name)) return;
      const { watchForStall } = await import('../client/stall-limit.ts');
      const { dataDir, dir, config } = command.opts<Record<string, string | undefined>>();
      if (name === 'serve') {
        const data = printable(dataDir ?? 'the data directory');
        const files = `${data} and the files with settings, certificates and secrets`;
        // After SIGTERM a member exits with 0, and its supervisor would not restart it.
        dismiss = watchForStall(
          `a disk or mount does not answer, or is full; check ${files}`,
          'SIGKILL',
        );
        return;
      }
      const file = /^(backup|snapshot)/.test(name) ? command.args[0] : undefined;
      const paths = [file, dataDir, dir, config].filter((path) => path && !path.includes('://'));
      const places = printable(paths.join(', ')) || 'the working directory';
      dismiss = watchForStall(
        `a disk or mount does not answer; check ${places} and TMPDIR, then run the command again`,
      );
    })
    .hook('postAction', () => dismiss?.());
}
