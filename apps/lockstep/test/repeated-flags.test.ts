import type { Command, Option } from 'commander';
import { expect, it, onTestFinished, vi } from 'vitest';
import { createProgram } from '../src/cli/program.ts';
import { commandsBelow } from '../src/cli/shared-flags.ts';
import { resolveSettings } from '../src/settings/settings.ts';

/** Every option accepts one of these pairs, or two of its choices. */
const SAMPLES = [
  ['1', '2'],
  ['1s', '2s'],
  ['a:1', 'b:2'],
  ['etcd', 'redis'],
  ['etcd=a', 'etcd=b'],
  ['@1', '@2'],
  ['2026-03-01 09:14:00Z', 'newest'],
];

const parsed = ({ parseArg }: Option, text: string): unknown =>
  parseArg === undefined ? text : parseArg(text, undefined);

function samplesOf(option: Option): string[] {
  for (const pair of [option.argChoices?.slice(0, 2) ?? [], ...SAMPLES]) {
    try {
      if (pair.map((text) => parsed(option, text)).length === 2) return pair;
    } catch {
      // Try the next pair.
    }
  }
  throw new Error(`add two values for ${option.flags} to SAMPLES`);
}

const pathOf = (command: Command): string =>
  command.parent === null ? command.name() : `${pathOf(command.parent)} ${command.name()}`;

function allCommands(): Map<string, Command> {
  const program = createProgram();
  return new Map([program, ...commandsBelow(program)].map((one) => [pathOf(one), one]));
}

function captureWarnings(): string[] {
  const lines: string[] = [];
  const spy = vi.spyOn(console, 'error').mockImplementation((line) => lines.push(line));
  onTestFinished(() => spy.mockRestore());
  return lines;
}

it('a repeated option is a list if its help says so, or else keeps the last value and warns', () => {
  const warnings = captureWarnings();
  const lists: string[] = [];
  // A time such as `2s` is relative, and each value is parsed twice.
  vi.setSystemTime(Date.now());
  onTestFinished(() => void vi.useRealTimers());
  for (const path of allCommands().keys()) {
    const command = allCommands().get(path)!;
    for (const option of command.options.filter((one) => one.required || one.optional)) {
      const name = `${path} ${option.long}`;
      const texts = samplesOf(option);
      const values = texts.map((text) => parsed(option, text));
      command.parseOptions([option.short ?? option.long!, texts[0]!]);
      expect(warnings, name).toEqual([]);
      if (name === 'lockstep fence sql --resource') {
        // It would look as if each --table had its own.
        expect(() => option.parseArg!('b', 'a')).toThrow('Run once for each resource');
        continue;
      }
      command.parseOptions([`${option.long}=${texts[1]}`]);
      const isList = option.description.includes('Can be repeated');
      if (isList) lists.push(name);
      // The whole line is matched, so it holds no value that could be a secret.
      const warning = `^warning: ${option.long} is repeated, and only its last value is used(; separate several values with commas)?$`;
      expect([command.getOptionValue(option.attributeName()), warnings.splice(0)], name).toEqual(
        isList ? [values.flat(), []] : [values[1], [expect.stringMatching(new RegExp(warning))]],
      );
    }
  }
  expect(lists).toContain('lockstep import consul --prefix');
  // An overridden value must not open a port, admit a client or send a command to another cluster.
  expect(lists.filter((name) => / serve |--admin$|--endpoints$| lock --redis/.test(name))).toEqual(
    [],
  );
});

it('warns once of a credential that is given before and after the command', () => {
  const warnings = captureWarnings();
  const commands = allCommands();
  commands.get('lockstep')!.parseOptions(['--secret=one']);
  for (const secret of ['two', 'three']) {
    commands.get('lockstep status')!.parseOptions([`--secret=${secret}`]);
    expect(warnings).toEqual(['warning: --secret is repeated, and only its last value is used']);
  }
});

it("warns of a setting that is given by both its own name and etcd's", () => {
  const warnings: string[] = [];
  const flags = { 'listen-etcd': '127.0.0.1:1', 'listen-client-urls': '127.0.0.1:2' };
  const settings = resolveSettings(flags, {}, {}, (text) => warnings.push(text));
  expect([settings['listen-etcd'], ...warnings]).toEqual([
    '127.0.0.1:1',
    '--listen-client-urls has no effect: --listen-etcd is set too',
  ]);
});
