import { LockstepError } from '@lockstep/model';
import { type Command, Option as Flag } from 'commander';
import type { ZooKeeperImportFlags } from '../commands/migration/zookeeper/import.ts';
import { type Address, accepted, parseAddress, parseList } from '../settings/option-value.ts';
import { expandHome } from '../settings/text-file.ts';
import { adminOption, outputOption, reasonOption } from './shared-flags.ts';

const sourceLogOption = (): Flag =>
  new Flag('--source-log-dir <dir>', "ZooKeeper's dataLogDir, if it is not its dataDir.").argParser(
    expandHome,
  );

export function declareImportZooKeeper(importing: Command): void {
  importing
    .command('zookeeper <host:port,…>')
    .description(
      'Copy the tree of a running ZooKeeper with its ACLs, stats and quotas, and verify the ' +
        'copy. Sessions and ephemeral nodes are not copied; `snapshot restore` keeps those.',
    )
    .addOption(adminOption())
    .option('--replace', 'Delete all znodes in the cluster first.')
    .option('--source-user <name>', 'Digest user at the source. It needs READ and ADMIN.')
    .option('--source-password <text>', 'Password of that user. [LOCKSTEP_SOURCE_PASSWORD]')
    .option('--source-tls', 'Connect to the source with TLS. Each of the next three implies it.')
    .option('--source-cacert <file>', 'CA that verifies the source.', expandHome)
    .option('--source-cert <file>', 'Client certificate to present to the source.', expandHome)
    .option('--source-key <file>', 'Private key of --source-cert.', expandHome)
    .option(
      '--source-data-dir <dir>',
      "A source server's dataDir. Only its files show which nodes are containers or have a TTL.",
      expandHome,
    )
    .addOption(sourceLogOption())
    .addOption(reasonOption())
    .addOption(outputOption())
    .action(async (servers: string, flags: ZooKeeperImportFlags) => {
      const addresses = serversOf(servers);
      const { importZooKeeper } = await import('../commands/migration/zookeeper/import.ts');
      process.exitCode = await importZooKeeper(addresses, flags);
    });
}

/** Parses a ZooKeeper connect string. */
function serversOf(text: string): Address[] {
  const invalid = (why: string, shown = `'${text}'`): LockstepError =>
    new LockstepError('INVALID_OPTION', 'ZooKeeper address', shown, why);
  if (text.includes('@')) {
    throw invalid('use --source-user and --source-password', 'user:password@host');
  }
  const [, hosts = '', chroot = ''] = /^(?:(?:zk|zookeeper):\/\/)?([^/]*)(.*)$/s.exec(text.trim())!;
  if (chroot.length > 1) throw invalid(`the whole tree is copied, so leave out ${chroot}`);
  const addresses = parseList(hosts).map((host) =>
    parseAddress(/^[^:]*$|\]$/.test(host) ? `${host}:2181` : host),
  );
  if (addresses.length > 0 && addresses.every((address) => address !== undefined)) return addresses;
  throw invalid(accepted({ kind: 'address' }));
}
