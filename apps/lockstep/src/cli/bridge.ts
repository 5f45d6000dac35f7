import type { Command } from 'commander';
import { type AdminFlags, adminOption, outputOption, reasonOption } from './shared-flags.ts';
import { wholeNumber } from './values.ts';

const loadBridgeCommands = () => import('../commands/bridge.ts');

const collect = (text: string, earlier: readonly string[] = []): string[] => [...earlier, text];

interface AddFlags extends AdminFlags {
  readonly etcd?: string[];
  readonly zookeeper?: string[];
  readonly redis?: string[];
  readonly redisDb?: number;
  readonly consul?: string[];
}

/** `consul lock NAME` takes the key NAME/.lock, whose place is named without that ending. */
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

  command('add <name>', "Bridge a lock. With a final *, as in 'jobs/*', every lock that begins so.")
    .option('--etcd <prefix>', 'The etcd prefix. Defaults to NAME/. Can be repeated.', collect)
    .option('--zookeeper <path>', 'The parent node. Defaults to /NAME. Can be repeated.', collect)
    .option('--redis <key>', 'The Redis key. Defaults to NAME. Can be repeated.', collect)
    .option('--redis-db <n>', 'The database of the Redis key. Defaults to 0.', wholeNumber(0, 15))
    .option('--consul <key>', 'The Consul key. Defaults to NAME/.lock. Can be repeated.', collect)
    .addOption(reasonOption())
    .action(async (name: string, flags: AddFlags) => {
      const { etcd = [], zookeeper = [], redisDb, redis = redisDb ? [name] : [] } = flags;
      const at = (protocol: string) => (location: string) => ({ protocol, location });
      const places = [
        ...etcd.map(at('etcd')),
        ...zookeeper.map(at('zookeeper')),
        ...redis.map(at(redisDb ? `redis/${redisDb}` : 'redis')),
        ...(flags.consul ?? []).map(consulPlace),
      ];
      await (await loadBridgeCommands()).changeBridge({ action: 'add', name, places }, flags);
    });

  command('list', 'List the bridged locks and their places.').action(async (flags: AdminFlags) =>
    (await loadBridgeCommands()).printBridges(flags),
  );

  command('remove <name>', 'End a bridge. Each protocol then has its own lock again.')
    .addOption(reasonOption())
    .action(async (name: string, flags: AdminFlags) =>
      (await loadBridgeCommands()).changeBridge({ action: 'remove', name }, flags),
    );
}
