import { type Command, InvalidArgumentError } from 'commander';
import { withNames } from './names.ts';
import { type AdminFlags, adminOption, outputOption, reasonOption } from './shared-flags.ts';
import { wholeNumber } from './values.ts';

const loadBridgeCommands = () => import('../commands/locks/bridge.ts');

const collect = (text: string, earlier: readonly string[] = []): string[] => [...earlier, text];

const PROTOCOLS = ['etcd', 'zookeeper', 'redis', 'consul'];

function collectProtocols(text: string, earlier: readonly string[] = []): string[] {
  const names = text.split(',');
  if (names.every((name) => PROTOCOLS.includes(name))) return [...earlier, ...names];
  throw new InvalidArgumentError(`Expected one of ${PROTOCOLS.join(', ')}.`);
}

interface AllowFlags extends AdminFlags {
  readonly crossAuthentication?: boolean;
  readonly literal?: boolean;
}

const withAllowances = (command: Command): Command =>
  command
    .option(
      '--cross-authentication',
      "Let the clients of every place read, take and break the lock, past the others' passwords.",
    )
    .option('--literal', 'Take what looks like a wildcard or a typing error as written.');

const allowancesOf = ({ crossAuthentication, literal }: AllowFlags) => ({
  ...(crossAuthentication && { crossAuthentication }),
  ...(literal && { literal }),
});

interface AddFlags extends AllowFlags {
  readonly without?: string[];
  readonly etcd?: string[];
  readonly zookeeper?: string[];
  readonly redis?: string[];
  readonly redisDb?: number;
  readonly consul?: string[];
}

/** `consul lock NAME` takes the key NAME/.lock. Its bridge location is NAME. */
function consulPlace(key: string): { protocol: string; location: string } {
  const location = key.replace(/\/\.lock$/, '');
  return { protocol: location === key ? 'consul/key' : 'consul', location };
}

export function declareBridge(program: Command): void {
  const bridge = program
    .command('bridge')
    .description('Make etcd, ZooKeeper, Redis and Consul clients contend for the same lock.');
  const command = (usage: string, description: string): Command =>
    bridge
      .command(usage)
      .description(description)
      .addOption(adminOption())
      .addOption(outputOption());

  const add = "Bridge a lock. With a final *, as in 'jobs/*', every lock that begins so.";
  withNames(withAllowances(command('add <name>', add)), { options: PROTOCOLS })
    .option('--etcd <prefix>', 'The etcd prefix. Defaults to NAME/. Can be repeated.', collect)
    .option('--zookeeper <path>', 'The parent node. Defaults to /NAME. Can be repeated.', collect)
    .option('--redis <key>', 'The Redis key. Defaults to NAME. Can be repeated.', collect)
    .option('--redis-db <n>', 'The database of the Redis key. Defaults to 0.', wholeNumber(0, 15))
    .option('--consul <key>', 'The Consul key. Defaults to NAME/.lock. Can be repeated.', collect)
    .option('--without <protocol>', 'Leave a protocol out. Can be repeated.', collectProtocols)
    .addOption(reasonOption())
    .action(async (name: string, flags: AddFlags) => {
      const { etcd = [], zookeeper = [], redisDb, redis = redisDb ? [name] : [] } = flags;
      const at = (protocol: string) => (location: string) => ({ protocol, location });
      const places = [
        ...etcd.map(at('etcd')),
        ...zookeeper.map(at('zookeeper')),
        ...redis.map(at(redisDb ? `redis/${redisDb}` : 'redis')),
        ...(flags.consul ?? []).map(consulPlace),
        ...(flags.without ?? []).map((protocol) => ({ protocol, location: null })),
      ];
      const change = { action: 'add', name, places, ...allowancesOf(flags) } as const;
      await (await loadBridgeCommands()).changeBridge(change, flags);
    });

  withNames(withAllowances(command('allow <name>', 'Accept what `doctor` reports about a bridge.')))
    .addOption(reasonOption())
    .action(async (name: string, flags: AllowFlags) => {
      const change = { action: 'allow', name, ...allowancesOf(flags) } as const;
      await (await loadBridgeCommands()).changeBridge(change, flags);
    });

  command('list', 'List the bridged locks and their places.').action(async (flags: AdminFlags) =>
    (await loadBridgeCommands()).printBridges(flags),
  );

  withNames(command('remove <name>', 'End a bridge. Each protocol then has its own lock again.'))
    .addOption(reasonOption())
    .action(async (name: string, flags: AdminFlags) =>
      (await loadBridgeCommands()).changeBridge({ action: 'remove', name }, flags),
    );
}
