import { type Command, Option as Flag } from 'commander';
import { handleSignals } from '../member/signals.ts';
import { ETCD_NAMES } from '../settings/etcd-flags.ts';
import { accepted } from '../settings/option-value.ts';
import { HEADINGS, OPTIONS, type Option } from '../settings/options.ts';
import { type OutputFlags, outputOption } from './shared-flags.ts';
import { acceptSingleDashes } from './single-dashes.ts';

/** Value kinds whose placeholder needs no further explanation in the help. */
const PLACEHOLDERS: Partial<Record<Option['type']['kind'], string>> = {
  text: '<text>',
  path: '<directory>',
  file: '<file>',
  list: '<a,b,…>',
  address: '<host:port>',
  // The value is optional.
  switch: '[true]',
};

export function declareServe(program: Command): void {
  const serving = program.command('serve').description('Run one member.');
  addMemberFlags(serving);
  serving.addHelpText(
    'after',
    `
Every flag is also an environment variable: --listen-etcd is LOCKSTEP_LISTEN_ETCD. A flag takes
precedence over a variable, and a variable over the file. etcd's flags, ETCD_* variables and
configuration file work too. Settings that have no effect are logged at startup.`,
  );
  serving.action(async (_: unknown, command: Command) => {
    handleSignals();
    const { readServeSettings, withOrigin } = await import('../settings/sources.ts');
    const { serve } = await import('../commands/run/serve.ts');
    const { checkOverriddenData } = await import('../member/overridden-data.ts');
    const { withDualStack } = await import('../settings/dual-stack.ts');
    const { claimPort, withoutTakenPorts } = await import('../settings/default-ports.ts');
    const { withDiscovery } = await import('../member/discovery.ts');
    const found = await withDiscovery(readServeSettings(givenFlags(command), process.env));
    const given = await withDualStack(found);
    const read = await withoutTakenPorts(given, claimPort);
    const notes = [...read.warnings, ...checkOverriddenData(read)];
    await serve(read.settings, notes, read.zoo, undefined, undefined, read.defaultPorts).catch(
      (error: Error) => Promise.reject(withOrigin(error, read)),
    );
  });
}

export function declareConfig(program: Command): void {
  const showing = program
    .command('config')
    .description('Check the settings of `serve`, and show each with its source. Hides secrets.')
    .addHelpText(
      'after',
      '\nIt takes the flags, variables and files of `lockstep serve`, and fails where that would.',
    );
  addMemberFlags(showing);
  for (const option of showing.options) {
    if (option.long !== '--config' && option.long !== '--zoo-cfg') option.hideHelp();
  }
  showing.addOption(outputOption()).action(async ({ json }: OutputFlags, command: Command) => {
    const { printConfig } = await import('../commands/run/config.ts');
    const { json: _, output: __, ...flags } = givenFlags(command);
    await printConfig(flags, json === true);
  });
}

function addMemberFlags(command: Command): void {
  acceptSingleDashes(command);
  for (const option of OPTIONS as readonly Option[]) {
    const heading = HEADINGS[option.name];
    if (heading !== undefined) command.optionsGroup(heading);
    const { name, doc, type, default: otherwise } = option;
    const value = PLACEHOLDERS[type.kind];
    const notes = [
      ...(value === undefined ? [accepted(type)] : []),
      ...(otherwise === '' || otherwise === 'false' ? [] : [`default '${otherwise}'`]),
    ];
    const note = notes.length === 0 ? '' : ` (${notes.join('; ')})`;
    command.option(`--${name} ${value ?? '<value>'}`, doc + note);
  }
  command
    .optionsGroup('Options:')
    .option('--config <file>', 'YAML file whose keys are the names of these flags.')
    .option('--zoo-cfg <file>', "ZooKeeper's zoo.cfg. Keys that have no effect are logged.");
  for (const name of ['config-file', ...ETCD_NAMES]) {
    command.addOption(new Flag(`--${name} [value]`).hideHelp());
  }
}

/** The flags that were given, by name, as text. */
export function givenFlags(command: Command): Record<string, string> {
  const flags: Record<string, string> = {};
  for (const option of command.options) {
    const value = command.getOptionValue(option.attributeName()) as string | true | undefined;
    if (value !== undefined) flags[option.name()] = String(value);
  }
  return flags;
}
