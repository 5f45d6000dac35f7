import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { LockstepError } from '@lockstep/model';
import type { DataIdentity } from '@lockstep/storage';
import { MOVED_SUBDIRECTORY } from '../settings/etcd-directory.ts';
import { OPTIONS } from '../settings/options.ts';
import type { Settings } from '../settings/settings.ts';
import type { ZooCfg } from '../settings/zoo-cfg.ts';

interface ForeignServer {
  readonly name: string;
  /** Matches the directory entries that identify this server's data. */
  readonly entry: RegExp;
  readonly migration: string;
}

const ETCD: ForeignServer = {
  name: 'etcd',
  entry: /^member$/,
  migration:
    'to migrate it, stop etcd on all members, run `lockstep snapshot restore DATADIR` on each, ' +
    'and start again (docs/guides/from-etcd.md); or run `etcdctl snapshot save backup.db` ' +
    'against etcd, then `lockstep snapshot restore backup.db --data-dir NEW` with the --name and ' +
    '--initial-cluster of this member, and start with --data-dir NEW',
};

export const ZOOKEEPER_ENTRY = /^(version-2|(snapshot|log)\.[0-9a-f]+)$/;

const ZOOKEEPER: ForeignServer = {
  name: 'ZooKeeper',
  entry: ZOOKEEPER_ENTRY,
  migration:
    'to migrate it, stop ZooKeeper and run `lockstep snapshot restore DATADIR` with the ' +
    '--zoo-cfg or a new --data-dir of this member; or start with another --data-dir and run ' +
    '`lockstep import zookeeper HOST:PORT` against the running ZooKeeper',
};

const REDIS: ForeignServer = {
  name: 'Redis',
  entry: /^(dump\.rdb|appendonlydir|appendonly\.aof)$/,
  migration:
    'to migrate it, start Lockstep with another --data-dir and run ' +
    '`lockstep import redis HOST:PORT` against the running Redis',
};

/**
 * Refuses a first start on another server's data with FOREIGN_DATA_DIRECTORY: its clients would
 * find an empty store, without their locks and with authentication off. A member that already has
 * data of its own only warns, unless it was restored or has joined.
 */
export function checkForForeignData(
  settings: Settings,
  zoo: ZooCfg | undefined,
  warn: (text: string) => void,
): void {
  const own = settings['data-dir'];
  if (cameWithData(own)) return;
  const candidates = [ETCD, ZOOKEEPER, REDIS].map((server) => ({ server, directory: own }));
  // A member that joins gets ZooKeeper's data from the cluster.
  if (own === zoo?.options['data-dir'] && settings['initial-cluster-state'] === 'new') {
    candidates.push(...zoo.dataDirectories.map((directory) => ({ server: ZOOKEEPER, directory })));
  }
  // Without a finished restore, the subdirectory in etcd's directory would start an empty cluster.
  if (basename(own) === MOVED_SUBDIRECTORY && settings['initial-cluster-state'] === 'new') {
    candidates.push({ server: ETCD, directory: dirname(own) });
  }
  if (own === OPTIONS.find(({ name }) => name === 'data-dir')?.default) {
    // etcd's default data directories.
    candidates.push({ server: ETCD, directory: `${settings.name}.etcd` });
    candidates.push({ server: ETCD, directory: 'default.etcd' });
  }
  for (const { server, directory } of candidates) {
    const entry = entriesOf(directory).find((name) => server.entry.test(name));
    if (entry === undefined) continue;
    const path = join(directory, entry);
    if (!existsSync(join(own, 'identity.json'))) {
      throw new LockstepError('FOREIGN_DATA_DIRECTORY', server.name, path, server.migration);
    }
    warn(`Found ${server.name} data at ${path}. Lockstep does not read it and serves its own.`);
  }
}

/** Only a member that was restored, recovered or added has its member ids on record. */
function cameWithData(directory: string): boolean {
  try {
    const [line = ''] = readFileSync(join(directory, 'identity.json'), 'utf8').split('\n');
    return (JSON.parse(line) as DataIdentity).formation?.ids !== undefined;
  } catch {
    return false;
  }
}

/** A directory that cannot be read is reported when the member opens it. */
function entriesOf(directory: string): string[] {
  try {
    return readdirSync(directory);
  } catch {
    return [];
  }
}
