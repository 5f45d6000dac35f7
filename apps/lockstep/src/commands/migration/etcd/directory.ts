// Finds, locks and reads the data directory of a stopped etcd member. Nothing there is written.
import { spawnSync } from 'node:child_process';
import { closeSync, existsSync, openSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { BoltReader, type EtcdData, isWalFile, readEtcdData } from '@lockstep/adapter-etcd';
import { etcdDatabaseIn } from '../../../settings/etcd-directory.ts';
import { openContent } from '../../backup/snapshot-file.ts';
import { vouchFor } from './compare.ts';
import { type LogFile, readLogFile } from './log-file.ts';

export interface EtcdDirectory extends EtcdData {
  readonly path: string;
  /** Until then, etcd cannot open the database. */
  close(): void;
}

const FLOCK_MS_MAX = 30_000;

/** etcd's data directory, if `path` is that directory or leads from it to the database. */
export function etcdDirectoryAt(path: string): string | undefined {
  const inner = /^(.*?)\/member(\/snap(\/db)?)?$/.exec(resolve(path))?.[1];
  return [path, inner].find((one) => one !== undefined && existsSync(etcdDatabaseIn(one || '/')));
}

/** `logDirectory` is etcd's --wal-dir. Throws if the data may lack an acknowledged write. */
export function openEtcdDirectory(path: string, logDirectory?: string): EtcdDirectory {
  const closers: (() => void)[] = [];
  const close = (): void => {
    for (const closer of closers.splice(0)) closer();
  };
  try {
    const lock = openSync(etcdDatabaseIn(path), 'r');
    closers.push(() => closeSync(lock));
    lockShared(lock);
    const log = logDirectory ?? join(path, 'member', 'wal');
    const names = existsSync(log) ? readdirSync(log) : [];
    if (!names.some(isWalFile)) {
      throw new Error(
        `${log} has no log. Pass etcd's --wal-dir as --source-log-dir. Without the log, restore ` +
          'member/snap/db with --skip-hash-check, which may lose writes and keeps no history.',
      );
    }
    const content = openContent(etcdDatabaseIn(path));
    closers.push(content.close);
    const read = (name: string): LogFile => readLogFile(join(log, name));
    const snap = dirname(etcdDatabaseIn(path));
    const snapshots = {
      names: readdirSync(snap),
      read: (name: string): Buffer => readFileSync(join(snap, name)),
    };
    const data = readEtcdData(new BoltReader(content.read), { names, read }, snapshots);
    return { ...data, path, close };
  } catch (error) {
    close();
    throw new Error(`cannot use etcd's data in ${path}: ${(error as Error).message}`);
  }
}

/**
 * etcd holds an exclusive flock on its database while it runs. Node.js has no such call, so the
 * program `flock` takes the lock. It belongs to the open file, and so outlives that program.
 */
function lockShared(descriptor: number): void {
  const { status, error, stderr } = spawnSync('flock', ['-s', '-n', '3'], {
    stdio: ['ignore', 'ignore', 'pipe', descriptor],
    timeout: FLOCK_MS_MAX,
  });
  if (status === 0) return;
  const complaint = error?.message ?? stderr.toString().trim();
  if (status === 1 && complaint === '') {
    throw new Error('it is in use. Stop etcd on all members, and wait until it has exited.');
  }
  throw new Error(
    `the program flock, which checks that etcd has stopped, failed: ${complaint}. ` +
      'Install it (util-linux), or copy the directory to a local disk.',
  );
}

/** Throws unless the other members' directories, or copies of them, show that `own` is complete. */
export function refuseIfBehind(own: EtcdDirectory, others: readonly string[]): string[] {
  if (others.length === 0) return [];
  const opened = others.map((given) => {
    const path = etcdDirectoryAt(given);
    if (path === undefined) throw new Error(`${given} is not a data directory of etcd`);
    const other = openEtcdDirectory(path);
    other.close();
    return other;
  });
  return vouchFor(own, opened);
}
