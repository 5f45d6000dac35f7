import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { lockstep } from '../../apps/lockstep/test/run-command.ts';
import { temporaryDirectory } from '../support/directories.ts';
import { testsWith } from '../support/tools.ts';

const directory = temporaryDirectory(afterAll, 'lockstep-test-');

const CASES = [
  ['lockstep unl', 'unlock'],
  ['lockstep member tr', 'transfer-leader'],
  ['lockstep --cert a.pem member add n4 --vo', '--voter'],
  ['lockstep locks -o j', 'json'],
  ['lockstep get --protocol z', 'zookeeper'],
  ['lockstep doctor --admin-t', '--admin-token-file'],
  ['lockstep completion fi', 'fish'],
];

/** Each gets the completion script and then the typed lines, and prints `=WORD` for each line. */
const DRIVERS = {
  bash: `source "$1"; shift
    for line; do
      COMP_WORDS=($line); COMP_CWORD=$((\${#COMP_WORDS[@]} - 1)); _lockstep; echo "=\${COMPREPLY[*]}"
    done`,
  // zsh completes only in its line editor, so a second zsh runs in a pseudo-terminal.
  zsh: `zmodload zsh/zpty; zpty inner zsh -f -i
    zpty -w inner "bindkey -e; autoload compinit; compinit -u -D; source $1"
    zpty -w inner 'lockstep() { print -r -- "=$@[-1]" >>typed }'
    for line in "\${@:2}"; do zpty -w inner "$line"$'\\t'; done
    zpty -w inner exit; zpty -r inner >/dev/null; cat typed`,
  fish: `function lockstep; end; source $argv[1]
    for line in $argv[2..]; echo =(complete -C $line | string split -f1 \\t); end`,
};

describe('completion', () => {
  for (const [shell, driver] of Object.entries(DRIVERS)) {
    it.skipIf(!testsWith(shell))(`works in ${shell}`, async () => {
      writeFileSync(join(directory, 'script'), (await lockstep('completion', shell)).out);
      writeFileSync(join(directory, 'driver'), driver);
      const printed = execFileSync(
        shell,
        ['./driver', './script', ...CASES.map(([line]) => line!)],
        {
          cwd: directory,
          env: { PATH: process.env.PATH, HOME: directory, TERM: 'xterm' },
          encoding: 'utf8',
          timeout: 100_000,
        },
      );
      expect(printed.trim().split('\n')).toEqual(CASES.map(([, word]) => `=${word}`));
    });
  }
});
