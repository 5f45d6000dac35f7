// @module-tag system

// Every `lockstep …` that a message, an alarm or an operations page gives is a real command line.
import type { Command } from 'commander';
import { expect, it } from 'vitest';
import { commandsIn, filesOf, stringsOf } from '../../../test/support/printed-commands.ts';
import { createProgram } from '../src/cli/program.ts';
import { commandsBelow } from '../src/cli/shared-flags.ts';

/** Why the real parser refuses these words. Values are placeholders, so they are not checked. */
function refusalOf(words: string[]): string | undefined {
  const program = createProgram();
  for (const command of [program, ...commandsBelow(program)]) {
    command.exitOverride().configureOutput({ writeOut() {}, writeErr() {} });
    for (const each of [...command.options, ...command.registeredArguments]) {
      each.parseArg = undefined;
    }
    Object.assign(command, { _lifeCycleHooks: {} });
    if (command.commands.length === 0 || command.registeredArguments.length > 0) {
      command.action(() => {});
    }
  }
  try {
    program.parse(words, { from: 'user' });
    return undefined;
  } catch (error) {
    const { exitCode, message } = error as { exitCode: number; message: string };
    return exitCode === 0 ? undefined : message;
  }
}

/** A command's name alone, as in "see `lockstep member`", is a mention and needs no arguments. */
function isName(words: string[]): boolean {
  let command: Command | undefined = createProgram();
  for (const word of words) command = command?.commands.find((one) => one.name() === word);
  return command !== undefined;
}

function faultsOf(path: string, commands: string[][], mayMention: boolean): string[] {
  return commands.flatMap((words) => {
    const refusal = mayMention && isName(words) ? undefined : refusalOf(words);
    return refusal === undefined ? [] : [`${path}: lockstep ${words.join(' ')}: ${refusal}`];
  });
}

it('the check finds unknown commands and flags, and missing arguments', () => {
  for (const line of ['statuz', 'snapshot status x --yes', 'member add n4', 'recover']) {
    expect(refusalOf(line.split(' ')), line).toBeDefined();
  }
});

it('messages and alarms', () => {
  const files = filesOf('apps/*/src/*.ts', 'packages/*/src/*.ts', 'deploy/prometheus/alerts.yaml');
  let count = 0;
  const faults = files.flatMap(({ path, text }) => {
    const strings = stringsOf(text);
    // What follows "run" is to be pasted, so it must be complete.
    const pasted = commandsIn(strings, /\b(?:[Rr]un|first:|command:|root:) \\?['`]?lockstep (.*)/g);
    const quoted = commandsIn(strings, /(?:[`'(:] *|VALUE )lockstep (?=(.*))/g);
    const isCommand = !/completion\.ts|backup-file\.ts/.test(path);
    count += quoted.length;
    return isCommand ? [...faultsOf(path, pasted, false), ...faultsOf(path, quoted, true)] : [];
  });
  expect(count).toBeGreaterThan(50);
  expect(faults).toEqual([]);
});

it('the pages for operators', () => {
  const files = filesOf('README.md', 'docs/install.md', 'docs/operations', 'docs/guides/from-*');
  const faults = files.flatMap(({ path, text }) => {
    const blocks = [...text.matchAll(/```sh\n(.*?)```/gs)].map(([, block]) => block).join('');
    const lines = blocks.replaceAll('\\\n', ' ').replaceAll('$tls ', '');
    const typed = commandsIn(lines, /(?:^ *|run |do |-- |=\S+ )(?<!-- )lockstep (.*)/gm);
    const quoted = commandsIn(text, /`lockstep (?=(.*))/g);
    return [...faultsOf(path, typed, false), ...faultsOf(path, quoted, true)];
  });
  expect(faults).toEqual([]);
});
