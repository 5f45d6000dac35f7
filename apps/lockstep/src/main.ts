#!/usr/bin/env node
import { LockstepError, printable } from '@lockstep/model';
import { Command, Option as Flag, InvalidArgumentError } from 'commander';
import { DEFAULT_ADMIN, DEFAULT_REDIS } from './client/default-addresses.ts';
import { DEMO_BASE_PORT_MAX, DEMO_MEMBERS_MAX, runDemo } from './commands/demo.ts';
import { EXIT_CODES, exitCodeOf } from './exit-code.ts';
import { handleSignals } from './member/signals.ts';
import { ETCD_NAMES } from './settings/etcd-flags.ts';
import {
  accepted,
  formatAddress,
  parseAddress,
  parseDuration,
  parseList,
  parseWholeNumber,
} from './settings/option-value.ts';
import { HEADINGS, OPTIONS, type Option } from './settings/options.ts';
import { expandHome } from './settings/text-file.ts';
import { VERSION } from './version.ts';

// What a member consists of takes longer to load than most commands take: only who needs it waits.
const loadMemberCommands = () => import('./commands/member.ts');

const OPTIONS_FIRST = 'options come before the name: lockstep lock [options] NAME -- COMMAND';

/** A mistake of the person at the keyboard: one line, exit code 2. */
const EXIT_USAGE = EXIT_CODES.usage.code;

const tlsOptions = () => [
  new Flag('--cacert <file>', 'CA that verifies https:// and rediss:// members. [LOCKSTEP_CACERT]'),
  new Flag('--cert <file>', 'Client certificate to present to members. [LOCKSTEP_CERT]'),
  new Flag('--key <file>', 'Private key of --cert. [LOCKSTEP_KEY]'),
];
const connectsToMembers = (command: Command): boolean =>
  command.options.some(({ long }) => long === '--admin' || long === '--redis');

const program = new Command('lockstep')
  .description('Locks, leader election and configuration for etcd, ZooKeeper and Redis clients.')
  .version(VERSION, '-V, --version', 'Show the version.')
  .enablePositionalOptions()
  .hook('preAction', async (_, command) => {
    if (!connectsToMembers(command)) return;
    const { LOCKSTEP_CACERT, LOCKSTEP_CERT, LOCKSTEP_KEY } = process.env;
    const named = { cacert: LOCKSTEP_CACERT, cert: LOCKSTEP_CERT, key: LOCKSTEP_KEY };
    const given = { ...named, ...program.opts<typeof named>(), ...command.opts() };
    const { trustMembers } = await import('./client/admin-client.ts');
    trustMembers(given);
  })
  .helpOption('-h, --help', 'Show help.')
  .helpCommand('help [command]', 'Show help for a command.')
  .showSuggestionAfterError()
  .exitOverride((error) => process.exit(error.exitCode === 0 ? 0 : EXIT_USAGE));
for (const option of tlsOptions()) program.addOption(option);

/** Kinds of values that need no more words. */
const PLACEHOLDERS: Partial<Record<Option['type']['kind'], string>> = {
  text: '<text>',
  path: '<directory>',
  file: '<file>',
  list: '<a,b,…>',
  address: '<host:port>',
  // May stand alone.
  switch: '[true]',
};

const serving = program.command('serve').description('Run one member.');
for (const option of OPTIONS as readonly Option[]) {
  const heading = HEADINGS[option.name];
  if (heading !== undefined) serving.optionsGroup(heading);
  const { name, doc, type, default: otherwise } = option;
  const value = PLACEHOLDERS[type.kind];
  const notes = [
    ...(value === undefined ? [accepted(type)] : []),
    ...(otherwise === '' || otherwise === 'false' ? [] : [`default '${otherwise}'`]),
  ];
  const note = notes.length === 0 ? '' : ` (${notes.join('; ')})`;
  serving.option(`--${name} ${value ?? '<value>'}`, doc + note);
}
serving
  .optionsGroup('Options:')
  .option('--config <file>', 'YAML file whose keys are the names of these flags.')
  .option('--zoo-cfg <file>', "ZooKeeper's zoo.cfg. Keys that have no effect are logged.");
for (const name of ['config-file', ...ETCD_NAMES]) {
  serving.addOption(new Flag(`--${name} [value]`).hideHelp());
}
serving.addHelpText(
  'after',
  `
Every flag is also an environment variable: --listen-etcd is LOCKSTEP_LISTEN_ETCD. A flag takes
precedence over a variable, and a variable over the file. etcd's flags, ETCD_* variables and
configuration file work too. Settings that have no effect are logged at startup.`,
);
serving.action(async (_: unknown, command: Command) => {
  handleSignals();
  const { readServeSettings } = await import('./settings/sources.ts');
  const { serve } = await import('./commands/serve.ts');
  const flags: Record<string, string> = {};
  for (const option of command.options) {
    const value = command.getOptionValue(option.attributeName()) as string | true | undefined;
    if (value !== undefined) flags[option.name()] = String(value);
  }
  const { settings, warnings, zoo } = readServeSettings(flags, process.env);
  return serve(settings, warnings, zoo);
});

program
  .command('demo')
  .description('Run a local cluster in this terminal.')
  .option(
    '--members <n>',
    `Number of members, 1 to ${DEMO_MEMBERS_MAX}.`,
    wholeNumber(1, DEMO_MEMBERS_MAX),
    3,
  )
  .option('--dir <dir>', 'Data directory. Defaults to a temporary one.', expandHome)
  .option(
    '--base-port <port>',
    'First of five consecutive ports for each member. Defaults to the standard ports.',
    wholeNumber(1, DEMO_BASE_PORT_MAX),
  )
  .action((flags: { members: number; dir?: string; basePort?: number }) =>
    runDemo(flags.members, flags.dir, flags.basePort),
  );

/** With the floor added, a larger bump would give tokens that Lua prints rounded. */
const BUMP_MAX = 9 * 10 ** 13;
const bumpOption = () =>
  new Flag(
    '--bump-revision <count>',
    'Raise the revision by at least this much. If clocks may be wrong, pass the highest token.',
  ).argParser(wholeNumber(1, BUMP_MAX));

program
  .command('recover')
  .description(
    'Turn a stopped member into a new single-member cluster after the quorum is lost for good.',
  )
  .requiredOption('--data-dir <dir>', 'Data directory of the stopped member.', expandHome)
  .option(
    '--advertise-peer <host:port>',
    'Peer address for members that join later. Defaults to the previous one.',
  )
  .addOption(bumpOption())
  .option('--yes', 'Do not ask for confirmation.')
  .action(
    async (flags: {
      dataDir: string;
      advertisePeer?: string;
      bumpRevision?: number;
      yes?: true;
    }) => {
      const { recoverMember } = await import('./commands/recover.ts');
      await recoverMember({ ...flags, yes: flags.yes === true });
    },
  );

interface AdminFlags {
  readonly admin: string[];
  readonly json?: true;
}
/** `https://` is kept: it says how to ask. */
const listOf = (text: string): string[] =>
  text.split(',').map((each) => {
    const scheme = each.trim().startsWith('https://') ? 'https://' : '';
    return `${scheme}${formatAddress(addressOf(each.trim()))}`;
  });
const adminOption = new Flag(
  '--admin <host:port,…>',
  'Admin addresses of members. The first that answers is used.',
)
  .argParser(listOf)
  .default(DEFAULT_ADMIN, DEFAULT_ADMIN.join(','));

program
  .command('certs [clients...]')
  .description(
    'Create test certificates: a CA, one for the members, and one for each named client.',
  )
  .option('--dir <dir>', 'Output directory. An existing CA in it is reused.', expandHome, './certs')
  .option('--host <host,…>', 'Host names and IP addresses of the members.', parseList, [
    'localhost',
    '127.0.0.1',
    '::1',
  ])
  .action(async (clients: string[], flags: { dir: string; host: string[] }) => {
    const { makeCertificates } = await import('./commands/certs.ts');
    await makeCertificates(flags.dir, flags.host, clients);
  });

program
  .command('status')
  .description('Show the role, term, applied index, state hash and health of every member.')
  .addOption(adminOption)
  .option('--json', 'Print JSON.')
  .action(async ({ admin, json }: { admin: string[]; json?: true }) => {
    const { printStatus } = await import('./commands/status.ts');
    await printStatus(admin, json === true);
  });

program
  .command('locks')
  .description('List the locks of all protocols with holder, token, remaining lease and waiters.')
  .addOption(adminOption)
  .option('--json', 'Print JSON.')
  .action(async ({ admin, json }: { admin: string[]; json?: true }) => {
    const { printLocks } = await import('./commands/locks.ts');
    await printLocks(admin, json === true);
  });

program
  .command('option [name] [value]')
  .description('List the cluster options, show one, or set one for all members.')
  .addOption(adminOption)
  .option('--json', 'Print JSON.')
  .action(async (name: string | undefined, value: string | undefined, flags: AdminFlags) => {
    const { changeOption, printOptions } = await import('./commands/option.ts');
    return name === undefined || value === undefined
      ? printOptions(flags.admin, name, flags.json === true)
      : changeOption(flags.admin, name, value);
  });

const member = program
  .command('member')
  .description('List, add, promote, remove or update members.');
const MEMBER = 'Give its name, id or peer address.';

member
  .command('list')
  .description('List the members with id, name, role and addresses.')
  .addOption(adminOption)
  .option('--json', 'Print JSON.')
  .action(async ({ admin, json }: AdminFlags) =>
    (await loadMemberCommands()).printMembers(admin, json === true),
  );

member
  .command('add <name>')
  .description('Add a member as a learner, and print the command that starts it.')
  .addOption(adminOption)
  .requiredOption('--peer <host:port>', 'Peer address of the new member.')
  .option('--voter', 'Promote the member automatically when it has caught up.')
  .action(
    async (name: string, { admin, peer, voter }: AdminFlags & { peer: string; voter?: true }) =>
      (await loadMemberCommands()).addMember(admin, name, peer, voter !== true),
  );

member
  .command('promote <member>')
  .description(`Promote a learner that has caught up to a voter. ${MEMBER}`)
  .addOption(adminOption)
  .action(async (which: string, { admin }: AdminFlags) =>
    (await loadMemberCommands()).promoteMember(admin, which),
  );

member
  .command('remove <member>')
  .description(`Remove a member permanently; its process exits. ${MEMBER}`)
  .addOption(adminOption)
  .action(async (which: string, { admin }: AdminFlags) =>
    (await loadMemberCommands()).removeMember(admin, which),
  );

member
  .command('update <member>')
  .description(`Change the peer address of a member. ${MEMBER}`)
  .addOption(adminOption)
  .requiredOption('--peer <host:port>', 'New peer address.')
  .action(async (which: string, { admin, peer }: AdminFlags & { peer: string }) =>
    (await loadMemberCommands()).updateMember(admin, which, peer),
  );

const snapshot = program
  .command('snapshot')
  .description('Save, inspect or restore a backup of the data of all protocols.');

snapshot
  .command('save <file>')
  .description('Save a snapshot of the running cluster.')
  .addOption(adminOption)
  .action(async (file: string, { admin }: AdminFlags) => {
    const { saveSnapshot } = await import('./commands/snapshot.ts');
    await saveSnapshot(admin, file);
  });

snapshot
  .command('status <file>')
  .description('Verify a Lockstep or etcd snapshot and show what it contains.')
  .option('--json', 'Print JSON.')
  .action(async (file: string, { json }: { json?: true }) => {
    const { printSnapshot } = await import('./commands/snapshot.ts');
    printSnapshot(file, json === true);
  });

const restoring = snapshot
  .command('restore <file>')
  .description(
    "Create the data directory of a new cluster's member from a Lockstep or etcd snapshot.",
  )
  .option('--skip-hash-check', "Accept a copy of etcd's database file, which has no hash.")
  .addOption(bumpOption());
const FORMING = ['name', 'data-dir', 'initial-cluster', 'initial-cluster-token', 'advertise-peer'];
for (const option of OPTIONS as readonly Option[]) {
  if (FORMING.includes(option.name)) restoring.option(`--${option.name} <value>`, option.doc);
}
restoring.action(async (file: string, _: unknown, command: Command) => {
  const { resolveSettings } = await import('./settings/settings.ts');
  const { restoreSnapshot } = await import('./commands/restore.ts');
  const { skipHashCheck, bumpRevision } = command.opts<{
    skipHashCheck?: true;
    bumpRevision?: number;
  }>();
  const given = command.options.filter((option) => FORMING.includes(option.name()));
  const flags = given.map((o) => [o.name(), command.getOptionValue(o.attributeName())]);
  const settings = resolveSettings(Object.fromEntries(flags), process.env, {});
  return restoreSnapshot(file, settings, skipHashCheck === true, bumpRevision);
});

const redisOption = () =>
  new Flag(
    '--redis <host:port,…>',
    'Redis addresses of members, tried in order. Use rediss:// for TLS.',
  )
    .argParser((text) => text.split(',').map((each) => redisOf(each.trim())))
    .default(DEFAULT_REDIS.map(redisOf), DEFAULT_REDIS.join(','));
const passwordOption = () =>
  new Flag('--password <text>', 'Redis password of the cluster. [LOCKSTEP_REDIS_PASSWORD]');

program
  .command('lock <name> [command...]')
  .description(
    'Run a command under a lock, with the fencing token in LOCKSTEP_TOKEN. ' +
      'Without a command, hold the lock until Ctrl-C. Options come before the name.',
  )
  .addHelpText(
    'after',
    `
If the lock cannot be renewed, the command and its children get SIGTERM and then SIGKILL before the
lease can have ended. The exit code is the command's, or 128 + its signal, or 75 when --wait ran
out, or 76 when the lock was lost.`,
  )
  .passThroughOptions()
  .addOption(redisOption())
  .addOption(passwordOption())
  .addOption(
    new Flag(
      '--ttl <duration>',
      'Lease duration: the lock expires this long after its last renewal. At least 100ms.',
    )
      .argParser(timeToLive)
      .default(10_000, '10s'),
  )
  .addOption(
    new Flag('--wait <duration>', 'Maximum time to wait for the lock. 0 means no limit.')
      .argParser(durationOf)
      .default(0),
  )
  .option('--db <n>', 'Redis database number.', wholeNumber(0, 15), 0)
  .action(
    async (
      name: string,
      command: string[],
      flags: {
        redis: ReturnType<typeof redisOf>[];
        password?: string;
        ttl: number;
        wait: number;
        db: number;
      },
    ) => {
      // The separator is ours, whether or not it was needed.
      const words = command[0] === '--' ? command.slice(1) : command;
      if (words === command && command[0]?.startsWith('-')) {
        throw new LockstepError('INVALID_OPTION', 'lock', `'${command[0]}'`, OPTIONS_FIRST);
      }
      const { runLocked } = await import('./commands/lock.ts');
      const code = await runLocked(name, words, {
        addresses: flags.redis,
        password: flags.password ?? process.env.LOCKSTEP_REDIS_PASSWORD ?? '',
        ttlMs: flags.ttl,
        waitMs: flags.wait,
        database: flags.db,
      });
      // Timers of a lease that has ended would keep the process alive.
      process.exit(code);
    },
  );

program
  .command('import')
  .description('Copy data from another server.')
  .command('redis <host:port>')
  .description(
    'Copy the keys of a running Redis with their types and TTLs. Existing keys are kept, so the ' +
      'import can be repeated. ACL users, functions and settings are not copied.',
  )
  .addOption(redisOption())
  .addOption(passwordOption())
  .option('--source-user <name>', 'User name at the source.')
  .option('--source-password <text>', 'Password at the source. [REDISCLI_AUTH]')
  .option('--db <n>', 'Copy only this database. Defaults to all.', wholeNumber(0, 15))
  .option('--match <pattern>', "Copy only keys that match a pattern such as 'lock:*'.")
  .option('--replace', 'Overwrite existing keys.')
  .action(async (source: string, flags: ImportFlags) => {
    const { importRedis } = await import('./commands/import-redis.ts');
    const { redis, password, sourceUser, sourcePassword, db, match, replace } = flags;
    process.exitCode = await importRedis({
      source: redisOf(source),
      sourceUser: sourceUser ?? '',
      sourcePassword: sourcePassword ?? process.env.REDISCLI_AUTH ?? '',
      addresses: redis,
      password: password ?? process.env.LOCKSTEP_REDIS_PASSWORD ?? '',
      database: db,
      match,
      replace: replace === true,
    });
  });

// As with etcdctl, the certificate flags may also follow the command.
for (const command of program.commands.flatMap((each) => [each, ...each.commands])) {
  if (!connectsToMembers(command)) continue;
  for (const option of tlsOptions()) command.addOption(option.hideHelp());
}

interface ImportFlags {
  readonly redis: ReturnType<typeof redisOf>[];
  readonly password?: string;
  readonly sourceUser?: string;
  readonly sourcePassword?: string;
  readonly db?: number;
  readonly match?: string;
  readonly replace?: true;
}

function wholeNumber(min: number, max: number): (text: string) => number {
  return (text) => {
    const value = parseWholeNumber(text);
    if (value !== undefined && value >= min && value <= max) return value;
    throw new InvalidArgumentError(accepted({ kind: 'integer', min, max }));
  };
}

function addressOf(text: string) {
  const address = parseAddress(text);
  if (address !== undefined) return address;
  throw new InvalidArgumentError(accepted({ kind: 'address' }));
}

function redisOf(text: string) {
  if (text.includes('@')) {
    // Commander's own error would print the password.
    const why = 'pass the password with --password, or with --source-password for an import';
    throw new LockstepError('INVALID_OPTION', 'Redis address', 'user:password@host', why);
  }
  const [, scheme, rest = ''] = /^(rediss?:\/\/)?(.*)$/.exec(text) ?? [];
  return { ...addressOf(rest), secure: scheme === 'rediss://' };
}

function timeToLive(text: string): number {
  const ms = durationOf(text);
  if (ms >= 100) return ms;
  throw new InvalidArgumentError('accepts 100ms or more');
}

function durationOf(text: string): number {
  const ms = parseDuration(text);
  if (ms !== undefined) return Math.ceil(ms);
  throw new InvalidArgumentError('accepts a duration such as 500ms, 10s or 5m');
}

try {
  await program.parseAsync();
} catch (error) {
  const usage = error instanceof LockstepError && error.code === 'INVALID_OPTION';
  const next = error instanceof LockstepError && !usage ? `; ${error.hint}` : '';
  console.error(printable(`lockstep: ${(error as Error).message}${next}`));
  // A member that could not open all its ports has others open already.
  process.exit(usage ? EXIT_USAGE : (exitCodeOf(error) ?? 1));
}
