import { LockstepError } from '@lockstep/model';
import { type Command, Option as Flag, InvalidArgumentError } from 'commander';
import { DEFAULT_ETCD } from '../client/default-addresses.ts';
import type { EtcdFlags } from '../client/etcd-client.ts';
import { ETCD_TTL_MS } from '../client/etcd-ttl.ts';
import type { ElectFlags } from '../commands/locks/elect.ts';
import type { TargetFlags } from '../commands/locks/hold/target.ts';
import { type OutputFlags, outputOption, redisOption } from './shared-flags.ts';
import { durationOf } from './values.ts';

export const isEtcdTtl = (ms: number): boolean => ms >= ETCD_TTL_MS.min && ms <= ETCD_TTL_MS.max;

export const BOTH_LOCKS =
  "One hold with one token is both the client libraries' etcd lock and a Redis lock.\n" +
  'To take only one of them, pass only --endpoints or only --redis.';

export const sourcesOf = (command: Command): TargetFlags['sources'] => ({
  redis: command.getOptionValueSource('redis')!,
  endpoints: command.getOptionValueSource('endpoints')!,
});

export const endpointsOption = (): Flag =>
  new Flag(
    '--endpoints <host:port,…>',
    'etcd addresses of members, tried in order. Use https:// for TLS. [LOCKSTEP_ENDPOINTS]',
  ).default(DEFAULT_ETCD.join(','));

export function declareElect(program: Command): void {
  addEtcdFlags(program.command('elect <name> <command...>'))
    .summary('Run a command only while this process is the leader.')
    .description(
      'Campaign in an election, and run a command only while this process leads, with the ' +
        'fencing token in LOCKSTEP_TOKEN. Options come before the name.',
    )
    .addHelpText(
      'after',
      `
If the leadership is lost, the command and its children get SIGTERM and then SIGKILL before another
candidate can lead. This process then campaigns again. When the command exits, this process resigns
and exits with the command's code, or 128 + its signal.

${BOTH_LOCKS}`,
    )
    .passThroughOptions()
    .addOption(redisOption())
    .option('--redis-user <name>', 'Redis ACL user, whose password is in LOCKSTEP_REDIS_PASSWORD.')
    .addOption(
      new Flag('--ttl <duration>', 'How long a dead leader blocks its successor: 1s to 24h.')
        .argParser(timeToLive)
        .default(10_000, '10s'),
    )
    .option('--value <text>', 'What observers see as the leader. Default: hostname:pid.')
    .option('--once', 'Exit with 76 after losing the leadership, instead of campaigning again.')
    .action(async (name: string, command: string[], flags: ElectFlags, self: Command) => {
      const words = commandWords(command, 'elect');
      const { runElected } = await import('../commands/locks/elect.ts');
      process.exit(
        await runElected(checkedName(name), words, { ...flags, sources: sourcesOf(self) }),
      );
    });

  addEtcdFlags(program.command('step-down <name>'))
    .summary("Ask an election's leader to step down.")
    .description(
      'Ask the leader of an election to stop its work and resign. Only `lockstep elect` and ' +
        "Lockstep's own clients follow the request. Exits with 1 if there is no leader.",
    )
    .addOption(outputOption())
    .action(async (name: string, flags: EtcdFlags & OutputFlags) => {
      const { askToStepDown } = await import('../commands/locks/elect.ts');
      await askToStepDown(checkedName(name), flags, flags.json === true);
    });
}

export function addEtcdFlags(command: Command): Command {
  return command
    .addOption(endpointsOption())
    .option('--user <name>', 'etcd user.')
    .option('--password <text>', 'Password of --user. [LOCKSTEP_ETCD_PASSWORD]');
}

/** The words after the name, without our separator. */
export function commandWords(given: readonly string[], verb: string): readonly string[] {
  const words = given[0] === '--' ? given.slice(1) : given;
  if (words[0] && !(words === given && words[0].startsWith('-'))) return words;
  const usage = `write lockstep ${verb} [options] NAME -- COMMAND`;
  throw new LockstepError('INVALID_OPTION', 'command', `'${words[0] ?? ''}'`, usage);
}

export function checkedName(name: string): string {
  if (name !== '') return name;
  throw new LockstepError('INVALID_OPTION', 'name', "''", 'it must not be empty');
}

export function timeToLive(text: string): number {
  const ms = durationOf(text);
  if (isEtcdTtl(ms)) return ms;
  throw new InvalidArgumentError('accepts 1s to 24h');
}
