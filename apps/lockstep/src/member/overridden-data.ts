// A service file or a container may set LOCKSTEP_DATA_DIR. A command typed in a shell does not see
// that variable, so a restore may have gone to the directory that a settings file names.
import { existsSync, readdirSync, realpathSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { LockstepError } from '@lockstep/model';
import { refuseIncomplete } from '@lockstep/storage';
import { shellWord } from '../client/output.ts';
import type { ServeSettings } from '../settings/sources.ts';
import { ZOOKEEPER_ENTRY } from './foreign-data.ts';
import { chownCommand } from './ownership.ts';

/**
 * Looks for data in the directories that the settings files name but the member does not use.
 * Returns warnings. Throws DATA_ELSEWHERE if a variable would make the member start empty.
 */
export function checkOverriddenData(read: ServeSettings): string[] {
  const { settings, origins, fileDataDirectories } = read;
  const own = settings['data-dir'];
  const origin = origins.get('data-dir') ?? '';
  const others = fileDataDirectories.filter((directory) => !isSame(directory, own));
  // A member that joins gets its data from the cluster.
  const startsEmpty =
    isMissing(join(own, 'identity.json')) && settings['initial-cluster-state'] === 'new';
  const isUnnoticed = startsEmpty && /^[A-Z]+_DATA_DIR$/.test(origin);
  const member = others.find(
    (directory) => existsSync(directory) && !isMissing(join(directory, 'identity.json')),
  );
  if (isUnnoticed && member === undefined) for (const other of others) refuseIncomplete(other);
  const found = member === undefined ? startsEmpty && zookeeperData(read) : memberData(member, own);
  if (!found) return [];
  if (isUnnoticed) {
    throw new LockstepError('DATA_ELSEWHERE', origin, own, found.what, found.remedy);
  }
  return [`The data directory is ${own} (${origin}), so ${found.what} is not used.`];
}

interface Found {
  readonly what: string;
  readonly remedy: string;
}

function memberData(directory: string, own: string): Found {
  const [from, to] = [directory, own].map((path) => shellWord(resolve(path)));
  const move = `mkdir -p ${to} && mv ${from}/* ${to}/ && rmdir ${from} && ${chownCommand(own)}`;
  return { what: `the member in ${directory}`, remedy: `to use it, run as root: \`${move}\`` };
}

function zookeeperData({ settings, zoo, zooPath }: ServeSettings): Found | undefined {
  const own = settings['data-dir'];
  // `checkForForeignData` covers a member that uses the directory from zoo.cfg.
  if (zoo === undefined || own === zoo.options['data-dir']) return undefined;
  const directory = zoo.dataDirectories.find(mayHoldZooKeeperData);
  if (directory === undefined) return undefined;
  const [from, file, to] = [zoo.dataDirectories[0]!, zooPath!, own].map((path) =>
    shellWord(resolve(path)),
  );
  return {
    what: `ZooKeeper's directory ${directory}`,
    remedy:
      'to migrate it, stop ZooKeeper and run as root: ' +
      `\`lockstep snapshot restore ${from} --zoo-cfg ${file} --data-dir ${to}\`; ` +
      'for an empty tree, rename version-2 there and let this user list the directory',
  };
}

function mayHoldZooKeeperData(directory: string): boolean {
  try {
    return readdirSync(directory).some((name) => ZOOKEEPER_ENTRY.test(name));
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EACCES';
  }
}

/** False for a path that this user may not access. */
function isMissing(path: string): boolean {
  try {
    statSync(path);
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== 'EACCES';
  }
}

export function isSame(a: string, b: string): boolean {
  const real = (path: string): string => (existsSync(path) ? realpathSync(path) : resolve(path));
  return real(a) === real(b);
}
