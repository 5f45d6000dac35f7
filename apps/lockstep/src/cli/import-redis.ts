import { LockstepError } from '@lockstep/model';
import { type Command, Option as Flag } from 'commander';
import type { RedisAddress } from '../client/redis-member.ts';
import { formatAddress } from '../settings/option-value.ts';
import { repeatable } from './repeated-flags.ts';
import {
  type AdminFlags,
  adminOption,
  type OutputFlags,
  outputOption,
  passwordOption,
  reasonOption,
  redisOption,
} from './shared-flags.ts';
import { durationOf, redisOf, wholeNumber } from './values.ts';

interface ImportFlags extends OutputFlags, AdminFlags {
  readonly redis: RedisAddress[];
  readonly password?: string;
  readonly sourceUser?: string;
  readonly sourcePassword?: string;
  readonly sourceSentinel?: string;
  readonly sourceSentinelPassword?: string;
  readonly sourceCacert?: string;
  readonly sourceCert?: string;
  readonly sourceKey?: string;
  readonly db?: number[];
  readonly match?: string[];
  readonly dryRun?: true;
  readonly replace?: true;
  readonly forward?: true;
  readonly cutOver?: true;
  readonly stopForwarding?: true;
  readonly force?: true;
  readonly acceptRisks?: true;
  readonly keepWritable?: true;
  readonly timeout?: number;
  readonly reason?: string;
}

const MODES = ['forward', 'cutOver', 'stopForwarding'] as const;
type Mode = (typeof MODES)[number] | 'copy';

/** Flags that apply only in some modes. The others would silently do nothing. */
const ONLY_WITH: readonly (readonly [flags: RegExp, modes: readonly Mode[], why: string])[] = [
  [/^--(replace|redis|password)$/, ['copy'], 'only a plain import takes it; see --admin'],
  [/^--(db|match)$/, ['copy', 'cutOver'], 'all keys are forwarded; pass it with --cut-over'],
  [/^--(accept-risks|dry-run|keep-writable|timeout)$/, ['cutOver'], 'it needs --cut-over'],
  [/^--force$/, ['cutOver', 'stopForwarding'], 'it needs --cut-over or --stop-forwarding'],
  [/^--(admin|reason|source-(sentinel.*|cacert|cert|key))$/, MODES, 'it needs --forward'],
];

export function declareImportRedis(importing: Command): void {
  const mode = (flag: string, description: string, name: Mode): Flag =>
    new Flag(flag, description).conflicts(MODES.filter((other) => other !== name));
  importing
    .command('redis <host:port>')
    .description(
      'Copy the keys of a running Redis with their types and TTLs. Existing keys are kept, so ' +
        'the import can be repeated. ACL users, functions and settings are not copied. ' +
        'To move locks without a stop, use --forward and then --cut-over.',
    )
    .addOption(redisOption())
    .addOption(passwordOption())
    .option('--source-user <name>', 'User name at the source.')
    .option('--source-password <text>', 'Password at the source. [REDISCLI_AUTH]')
    .addOption(
      repeatable(
        new Flag('--db <n>', 'Copy only this database. Defaults to all.').argParser(
          wholeNumber(0, 15),
        ),
      ),
    )
    .addOption(
      repeatable(
        new Flag('--match <pattern>', "Copy only keys that match a pattern such as 'lock:*'."),
      ),
    )
    .option('--replace', 'Overwrite existing keys.')
    .addOption(mode('--forward', "Pass Lockstep's Redis clients through to the source.", 'forward'))
    .addOption(mode('--cut-over', 'Take over from the source, with its held locks.', 'cutOver'))
    .addOption(mode('--stop-forwarding', 'End --forward without a cut-over.', 'stopForwarding'))
    .addOption(adminOption('Admin addresses of members, for forwarding.'))
    .option('--source-sentinel <master>', "The source is a Sentinel; this is its master's name.")
    .option('--source-sentinel-password <text>', 'Password of the Sentinels.')
    .option('--source-cacert <file>', 'CA with which members verify a rediss:// source.')
    .option('--source-cert <file>', 'Client certificate that members present to the source.')
    .option('--source-key <file>', 'Private key of --source-cert.')
    .option('--dry-run', 'Report what --cut-over would do, and change nothing.')
    .option('--force', 'Cut over despite direct clients, or stop despite forwarded ones.')
    .option('--keep-writable', 'Do not make the source refuse writes. Needs --accept-risks.')
    .option('--accept-risks', 'Cut over despite the risks that --dry-run reports.')
    .option('--timeout <duration>', 'Undo a cut-over that takes longer. Default: 5s.', durationOf)
    .addOption(reasonOption())
    .addOption(outputOption())
    .action(run);
}

async function run(address: string, flags: ImportFlags, command: Command): Promise<void> {
  const mode = MODES.find((name) => flags[name]) ?? 'copy';
  for (const option of command.options) {
    if (command.getOptionValueSource(option.attributeName()) !== 'cli') continue;
    const [, modes, why] = ONLY_WITH.find(([names]) => names.test(option.long!)) ?? [];
    if (modes?.includes(mode) === false) command.error(`error: ${option.long}: ${why}`);
  }
  const source = redisOf(address);
  const user = flags.sourceUser ?? '';
  const password = flags.sourcePassword ?? process.env.REDISCLI_AUTH ?? '';
  const { json = false } = flags;
  const [db, match] = [[...new Set(flags.db)], [...new Set(flags.match)]];
  if (mode === 'copy') {
    const { importRedis } = await import('../commands/migration/redis/import.ts');
    process.exitCode = await importRedis({
      source,
      sourceUser: user,
      sourcePassword: password,
      addresses: flags.redis,
      password: flags.password ?? process.env.LOCKSTEP_REDIS_PASSWORD ?? '',
      databases: db,
      patterns: match,
      replace: flags.replace === true,
      json,
    });
    return;
  }
  const { sourceCacert: cacert, sourceCert: cert, sourceKey: key } = flags;
  if (key !== undefined && cert === undefined) {
    throw new LockstepError('INVALID_OPTION', '--source-key', key, 'it needs --source-cert');
  }
  const { readClientTls } = await import('../client/tls-files.ts');
  const body = {
    ...readClientTls({ cacert, cert, key }, '--source-'),
    address: formatAddress(source),
    tls: source.secure || (cacert ?? cert) !== undefined,
    user,
    password,
    sentinel: flags.sourceSentinel,
    sentinelPassword: flags.sourceSentinelPassword,
    db: db.length > 0 ? db : undefined,
    match: match.length > 0 ? match : undefined,
    force: flags.force,
    keepWritable: flags.keepWritable,
    acceptRisks: flags.acceptRisks === true,
    timeoutMs: flags.timeout,
    reason: flags.reason,
  };
  const commands = await import('../commands/migration/redis/forwarding.ts');
  await commands[flags.dryRun ? 'dryRun' : mode]({ admin: flags.admin, json, body });
}
