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
} from './settings/option-value.ts';
import { HEADINGS, OPTIONS, type Option } from './settings/options.ts';
import { describeUnknownVariables } from './settings/variables.ts';
import { VERSION } from './version.ts';

// What a member consists of takes longer to load than most commands take: only who needs it waits.
const loadMemberCommands = () => import('./commands/member.ts');

const OPTIONS_FIRST = 'options come before the name: lockstep lock [options] NAME -- COMMAND';

/** A mistake of the person at the keyboard: one line, exit code 2. */
const EXIT_USAGE = EXIT_CODES.usage.code;

const program = new Command('lockstep')
  .description('locks, leader election and configuration for etcd, ZooKeeper and Redis clients')
  .version(VERSION)
  .enablePositionalOptions()
  .option('--cacert <file>', 'who signs the certificates of https:// members [LOCKSTEP_CACERT]')
  .option('--cert <file>', 'certificate to show them [LOCKSTEP_CERT]')
  .option('--key <file>', 'its key [LOCKSTEP_KEY]')
  .hook('preAction', async () => {
    const { LOCKSTEP_CACERT, LOCKSTEP_CERT, LOCKSTEP_KEY } = process.env;
    const named = { cacert: LOCKSTEP_CACERT, cert: LOCKSTEP_CERT, key: LOCKSTEP_KEY };
    const given = { ...named, ...program.opts<typeof named>() };
    const { trustMembers } = await import('./client/admin-client.ts');
    trustMembers(given);
  })
  .showSuggestionAfterError()
  .exitOverride((error) => process.exit(error.exitCode === 0 ? 0 : EXIT_USAGE));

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

const serving = program.command('serve').description('run one member');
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
  .option('--config <file>', 'YAML file with the same names')
  .option('--zoo-cfg <file>', "ZooKeeper's zoo.cfg, as far as it applies here");
for (const name of ['config-file', ...ETCD_NAMES]) {
  serving.addOption(new Flag(`--${name} [value]`).hideHelp());
}
serving.addHelpText(
  'after',
  `
Each is a variable too: --listen-etcd is LOCKSTEP_LISTEN_ETCD. etcd's flags, ETCD_* variables and
configuration file are understood; what has no effect here is named at the start.`,
);
serving.action(async (_: unknown, command: Command) => {
  handleSignals();
  const { readConfigFile, resolveSettings } = await import('./settings/settings.ts');
  const { readZooCfg } = await import('./settings/zoo-cfg.ts');
  const { serve } = await import('./commands/serve.ts');
  const flags: Record<string, string> = {};
  for (const option of command.options) {
    const value = command.getOptionValue(option.attributeName()) as string | true | undefined;
    if (value !== undefined) flags[option.name()] = String(value);
  }
  const { config, 'config-file': configFile, 'zoo-cfg': zooCfg, ...given } = flags;
  const { LOCKSTEP_CONFIG, ETCD_CONFIG_FILE, LOCKSTEP_ZOO_CFG } = process.env;
  const path = config ?? configFile ?? LOCKSTEP_CONFIG ?? ETCD_CONFIG_FILE;
  const file = path === undefined ? {} : readConfigFile(path);
  const zooPath = zooCfg ?? LOCKSTEP_ZOO_CFG;
  const zoo = zooPath === undefined ? undefined : readZooCfg(zooPath);
  const notes = [...describeUnknownVariables(process.env), ...(zoo?.notes ?? [])];
  const say = (text: string): unknown => notes.push(text);
  const settings = resolveSettings(given, process.env, { ...zoo?.options, ...file }, say);
  return serve(settings, notes, zoo);
});

program
  .command('demo')
  .description('run a whole cluster in this terminal')
  .option(
    '--members <n>',
    `how many, 1 to ${DEMO_MEMBERS_MAX}`,
    wholeNumber(1, DEMO_MEMBERS_MAX),
    3,
  )
  .option('--dir <dir>', 'keep the data here; default: a temporary directory')
  .option(
    '--base-port <port>',
    'use five ports for each member from this one up; default: the standard ports',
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
    'raise the revision by at least this much; if clocks may be wrong, pass the highest token',
  ).argParser(wholeNumber(1, BUMP_MAX));

program
  .command('recover')
  .description('after the loss of a majority: a stopped survivor becomes a cluster of its own')
  .requiredOption('--data-dir <dir>', 'of the stopped member')
  .option(
    '--advertise-peer <host:port>',
    'where later members reach it; default: its address before',
  )
  .addOption(bumpOption())
  .option('--yes', 'do it without asking')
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
const adminOption = new Flag('--admin <host:port,…>', 'members to ask, the first that answers')
  .argParser(listOf)
  .default(DEFAULT_ADMIN, DEFAULT_ADMIN.join(','));

program
  .command('certs [clients...]')
  .description(
    'make certificates to try TLS with: an authority, one for members, one for each client named',
  )
  .option('--dir <dir>', 'where they are written; an authority that is there is used', './certs')
  .option('--host <host,…>', 'names and addresses at which members are reached', parseList, [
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
  .description('every member: role, term, applied index, state hash')
  .addOption(adminOption)
  .option('--json', 'for programs')
  .action(async ({ admin, json }: { admin: string[]; json?: true }) => {
    const { printStatus } = await import('./commands/status.ts');
    await printStatus(admin, json === true);
  });

program
  .command('locks')
  .description('every lock of every door: name, holder, token, lease left, waiters')
  .addOption(adminOption)
  .option('--json', 'for programs')
  .action(async ({ admin, json }: { admin: string[]; json?: true }) => {
    const { printLocks } = await import('./commands/locks.ts');
    await printLocks(admin, json === true);
  });

program
  .command('option [name] [value]')
  .description('cluster options: lists them, shows one, or sets one for all members')
  .addOption(adminOption)
  .option('--json', 'for programs')
  .action(async (name: string | undefined, value: string | undefined, flags: AdminFlags) => {
    const { changeOption, printOptions } = await import('./commands/option.ts');
    return name === undefined || value === undefined
      ? printOptions(flags.admin, name, flags.json === true)
      : changeOption(flags.admin, name, value);
  });

const member = program
  .command('member')
  .description('the members of the cluster: list, add, promote, remove, update');
const MEMBER = 'name, id as listed, or peer address';

member
  .command('list')
  .description('every member: id, name, role, addresses')
  .addOption(adminOption)
  .option('--json', 'for programs')
  .action(async ({ admin, json }: AdminFlags) =>
    (await loadMemberCommands()).printMembers(admin, json === true),
  );

member
  .command('add <name>')
  .description('let a new member in, as learner; prints how to start it')
  .addOption(adminOption)
  .requiredOption('--peer <host:port>', 'where it will listen for the other members')
  .option('--voter', 'it gets its vote by itself, as soon as it has caught up')
  .action(
    async (name: string, { admin, peer, voter }: AdminFlags & { peer: string; voter?: true }) =>
      (await loadMemberCommands()).addMember(admin, name, peer, voter !== true),
  );

member
  .command('promote <member>')
  .description(`give a learner that has caught up its vote (${MEMBER})`)
  .addOption(adminOption)
  .action(async (which: string, { admin }: AdminFlags) =>
    (await loadMemberCommands()).promoteMember(admin, which),
  );

member
  .command('remove <member>')
  .description(`take a member out for good; it stops by itself (${MEMBER})`)
  .addOption(adminOption)
  .action(async (which: string, { admin }: AdminFlags) =>
    (await loadMemberCommands()).removeMember(admin, which),
  );

member
  .command('update <member>')
  .description(`tell the others where a member listens for them now (${MEMBER})`)
  .addOption(adminOption)
  .requiredOption('--peer <host:port>', 'its new peer address')
  .action(async (which: string, { admin, peer }: AdminFlags & { peer: string }) =>
    (await loadMemberCommands()).updateMember(admin, which, peer),
  );

const snapshot = program
  .command('snapshot')
  .description('backups of everything that all doors hold: save, status, restore');

snapshot
  .command('save <file>')
  .description('write a snapshot of the running cluster')
  .addOption(adminOption)
  .action(async (file: string, { admin }: AdminFlags) => {
    const { saveSnapshot } = await import('./commands/snapshot.ts');
    await saveSnapshot(admin, file);
  });

snapshot
  .command('status <file>')
  .description('what a snapshot holds, ours or one that etcdctl saved')
  .option('--json', 'for programs')
  .action(async (file: string, { json }: { json?: true }) => {
    const { printSnapshot } = await import('./commands/snapshot.ts');
    printSnapshot(file, json === true);
  });

const restoring = snapshot
  .command('restore <file>')
  .description("make the data directory of a new cluster out of a snapshot, ours or etcd's")
  .option('--skip-hash-check', "take a copy of etcd's own database, which has no hash")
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
  new Flag('--redis <host:port,…>', 'Redis doors, the first that answers; rediss:// for TLS')
    .argParser((text) => text.split(',').map((each) => redisOf(each.trim())))
    .default(DEFAULT_REDIS.map(redisOf), DEFAULT_REDIS.join(','));
const passwordOption = () => new Flag('--password <text>', 'for AUTH [LOCKSTEP_REDIS_PASSWORD]');

program
  .command('lock <name> [command...]')
  .description(
    'take a lock, run a command with LOCKSTEP_TOKEN, release; exit code of the command. ' +
      'Options come before the name; without a command the lock is held until ctrl-c',
  )
  .passThroughOptions()
  .addOption(redisOption())
  .addOption(passwordOption())
  .addOption(
    new Flag('--ttl <duration>', 'how long the lock outlives a silent holder; at least 100ms')
      .argParser(timeToLive)
      .default(10_000, '10s'),
  )
  .addOption(
    new Flag('--wait <duration>', 'how long to queue; 0: for ever')
      .argParser(durationOf)
      .default(0),
  )
  .option('--db <n>', 'Redis database', wholeNumber(0, 15), 0)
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
  .description('take over what another server keeps')
  .command('redis <host:port>')
  .description(
    'copy the keys of a running Redis with their types and the time they have left. What is here ' +
      'already stays, so that it can be run again. Not copied: ACL users, functions, settings',
  )
  .addOption(redisOption())
  .addOption(passwordOption())
  .option('--source-user <name>', 'for AUTH at the Redis that is read')
  .option('--source-password <text>', 'the same [REDISCLI_AUTH]')
  .option('--db <n>', 'this database only; default: all', wholeNumber(0, 15))
  .option('--match <pattern>', "keys like 'lock:*' only")
  .option('--replace', 'overwrite what is here already')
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
    const value = Number(text);
    if (Number.isInteger(value) && value >= min && value <= max) return value;
    throw new InvalidArgumentError(accepted({ kind: 'integer', min, max }));
  };
}

function addressOf(text: string) {
  const address = parseAddress(text);
  if (address !== undefined) return address;
  throw new InvalidArgumentError(accepted({ kind: 'address' }));
}

function redisOf(text: string) {
  const [, scheme, rest = ''] = /^(rediss?:\/\/)?(.*)$/.exec(text) ?? [];
  return { ...addressOf(rest), secure: scheme === 'rediss://' };
}

function timeToLive(text: string): number {
  const ms = durationOf(text);
  if (ms >= 100) return ms;
  throw new InvalidArgumentError('accepts 100ms and more');
}

function durationOf(text: string): number {
  const ms = parseDuration(text);
  if (ms !== undefined) return Math.ceil(ms);
  throw new InvalidArgumentError('accepts 500ms, 10s, 5m');
}

try {
  await program.parseAsync();
} catch (error) {
  const usage = error instanceof LockstepError && error.code === 'INVALID_OPTION';
  const next = error instanceof LockstepError && !usage ? `; ${error.hint}` : '';
  console.error(printable(`lockstep: ${(error as Error).message}${next}`));
  // A member that could not open all its doors has others open already.
  process.exit(usage ? EXIT_USAGE : (exitCodeOf(error) ?? 1));
}
