// Flags that several commands take. A command adds `adminOption()`, `redisOption()` or
// `outputOption()`; `completeSharedFlags` then adds the flags that go with each.
import { LockstepError } from '@lockstep/model';
import { type Command, Option as Flag, InvalidArgumentError } from 'commander';
import type { Credentials } from '../client/credentials.ts';
import { DEFAULT_ADMIN, DEFAULT_REDIS } from '../client/default-addresses.ts';
import { rememberConnection } from '../client/suggested-command.ts';
import { formatAddress, parseList } from '../settings/option-value.ts';
import { PROTOCOLS, variableOf } from '../settings/options.ts';
import { addressOf, redisOf } from './values.ts';

export interface OutputFlags {
  /** Set by `-o json` and by `--json`. */
  readonly json?: true;
}

export interface AdminFlags extends OutputFlags {
  readonly admin: string[];
  readonly reason?: string;
}

export const adminOption = (
  description = 'Admin addresses of members. One that answers is enough.',
): Flag =>
  new Flag('--admin <host:port,…>', `${description} [LOCKSTEP_ADMIN]`)
    .argParser(adminAddressesOf)
    .default(DEFAULT_ADMIN, DEFAULT_ADMIN.join(','));

export const outputOption = (): Flag =>
  new Flag('-o, --output <format>', 'Output format. --json is short for -o json.').choices([
    'table',
    'json',
  ]);

/** The member validates `bridge` and further stores such as `redis/3`. */
export function protocolOption(description: string): Flag {
  const flag = new Flag('--protocol <name>', description).choices(PROTOCOLS);
  const choose = flag.parseArg!;
  return flag.argParser((text) =>
    /^(bridge|\w+\/\d+|consul\/services)$/.test(text) ? text : choose(text, text),
  );
}

export const reasonOption = (): Flag =>
  new Flag('--reason <text>', "Why you do this, for the member's audit log.");

export const redisOption = (): Flag =>
  new Flag(
    '--redis <host:port,…>',
    'Redis addresses of members, tried in order. Use rediss:// for TLS. [LOCKSTEP_REDIS]',
  )
    .argParser((text) => text.split(',').map((each) => redisOf(each.trim())))
    .default(DEFAULT_REDIS.map(redisOf), DEFAULT_REDIS.join(','));
export const passwordOption = (): Flag =>
  new Flag('--password <text>', 'Redis password of the cluster. [LOCKSTEP_REDIS_PASSWORD]');

const credentialOptions = (): Flag[] => [
  new Flag('--cacert <file>', 'CA that verifies https:// and rediss:// members. [LOCKSTEP_CACERT]'),
  new Flag('--cert <file>', 'Client certificate to present to members. [LOCKSTEP_CERT]'),
  new Flag('--key <file>', 'Private key of --cert. [LOCKSTEP_KEY]'),
  new Flag(
    '--admin-token-file <file>',
    'File with the admin token. [LOCKSTEP_ADMIN_TOKEN_FILE, or the token in LOCKSTEP_ADMIN_TOKEN]',
  ),
  new Flag('--secret <text>', "A tenant's secret. Other local users can see it. [LOCKSTEP_SECRET]"),
  new Flag('--secret-file <file>', "File with a tenant's secret. [LOCKSTEP_SECRET_FILE]"),
];

const has = (command: Command, flag: string): boolean =>
  command.options.some(({ long }) => long === flag);
const connectsToMembers = (command: Command): boolean =>
  ['--admin', '--redis', '--endpoints', '--consul'].some((flag) => has(command, flag));

const managesTenants = (command: Command | null): boolean =>
  command !== null &&
  (['tenant', 'auth'].includes(command.name()) || managesTenants(command.parent));

export const commandsBelow = (command: Command): Command[] =>
  command.commands.flatMap((each) => [each, ...commandsBelow(each)]);

/** Call after all commands are declared. */
export function completeSharedFlags(program: Command): void {
  for (const option of credentialOptions()) program.addOption(option);
  for (const command of commandsBelow(program)) {
    if (has(command, '--output')) {
      command.addOption(new Flag('--json', 'Print JSON.').hideHelp());
      command.on('option:output', (format: string) =>
        command.setOptionValue('json', format === 'json' || undefined),
      );
    }
    // As with etcdctl, the credential flags may also follow the command.
    if (!connectsToMembers(command)) continue;
    for (const option of credentialOptions()) command.addOption(option.hideHelp());
  }
  program.hook('preAction', async (_, command) => {
    if (!connectsToMembers(command)) return;
    const usesAdmin = has(command, '--admin');
    for (const name of ['admin', 'redis', 'endpoints']) readAddressVariable(command, name);
    const { env } = process;
    const given: Credentials = {
      cacert: env.LOCKSTEP_CACERT || undefined,
      cert: env.LOCKSTEP_CERT || undefined,
      key: env.LOCKSTEP_KEY || undefined,
      adminToken: env.LOCKSTEP_ADMIN_TOKEN || undefined,
      adminTokenFile: env.LOCKSTEP_ADMIN_TOKEN_FILE || undefined,
      ...program.opts(),
      ...command.opts(),
    };
    const { trustMembers, useAdminToken, useTenantSecret } = await import(
      '../client/credentials.ts'
    );
    trustMembers(given);
    // An administrator who has just added a tenant often has its secret in a variable.
    const isTyped = (given.secret ?? given.secretFile) !== undefined;
    useTenantSecret(isTyped || !managesTenants(command) ? given : undefined);
    rememberConnection(typedConnectionFlags(command), env.LOCKSTEP_RUN);
    if (usesAdmin) useAdminToken(given, command.opts<AdminFlags>().admin);
  });
}

/** The address and credential flags that the user typed, as flag and value. */
function typedConnectionFlags(command: Command): [flag: string, value: string][] {
  // Commander would prefer a flag before the command, but the one after it takes effect.
  const given: Record<string, unknown> = { ...command.optsWithGlobals(), ...command.opts() };
  const flags = [
    ...(command.getOptionValueSource('admin') === 'cli' ? [adminOption()] : []),
    ...credentialOptions(),
  ];
  return flags.flatMap((flag): [string, string][] => {
    const value = given[flag.attributeName()];
    // A suggested command is printed, so it must not hold a secret.
    return value === undefined || flag.long === '--secret' ? [] : [[flag.long!, String(value)]];
  });
}

/** Commander's own `env()` would refuse an empty variable, which means "not set" here. */
function readAddressVariable(command: Command, name: string): void {
  const variable = variableOf(name);
  const text = process.env[variable]?.trim();
  if (!text || command.getOptionValueSource(name) !== 'default') return;
  const { parseArg } = command.options.find(({ long }) => long === `--${name}`)!;
  try {
    command.setOptionValueWithSource(name, parseArg?.(text, undefined) ?? text, 'env');
  } catch (error) {
    if (!(error instanceof InvalidArgumentError)) throw error;
    throw new LockstepError('INVALID_OPTION', variable, `'${text}'`, error.message);
  }
}

/** `https://` is kept: it selects TLS. */
function adminAddressesOf(text: string): string[] {
  if (text.includes('@')) {
    // Commander's own error would print the secret.
    const why = 'pass the token with --admin-token-file or LOCKSTEP_ADMIN_TOKEN';
    throw new LockstepError('INVALID_OPTION', 'admin address', 'user:password@host', why);
  }
  const list = parseList(text);
  const addresses = (list.length === 0 ? [text] : list).map(
    (each) => `${each.startsWith('https://') ? 'https://' : ''}${formatAddress(addressOf(each))}`,
  );
  return [...new Set(addresses)];
}
