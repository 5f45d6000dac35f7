// Node reads the memory limit of the process's own cgroup only. Exceeding the limit of a parent,
// such as a systemd slice or a Kubernetes pod, also kills the process.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

function read(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}

/** A cgroup's directory, and those above it. In a container, only some of them exist. */
function directoriesOf(mount: string, cgroup: string): string[] {
  const names = cgroup.split('/').filter((name) => name !== '');
  // Such a cgroup lies outside this namespace, so the mounted ones are not its parents.
  if (names.includes('..')) return [];
  return [mount, ...names.map((_, i) => join(mount, ...names.slice(0, i + 1)))];
}

/** The lowest memory limit on this process's cgroup and its parents, or Infinity. */
export function cgroupMemoryBytes(root = '/'): number {
  const mount = join(root, 'sys/fs/cgroup');
  const limits = read(join(root, 'proc/self/cgroup'))
    .split('\n')
    .flatMap((line) => {
      const [, controllers, cgroup = ''] = /^\d+:([^:]*):(.*)$/.exec(line) ?? [];
      if (controllers === '') {
        return directoriesOf(mount, cgroup).flatMap((directory) =>
          ['memory.max', 'memory.high'].map((file) => read(join(directory, file))),
        );
      }
      if (!controllers?.split(',').includes('memory')) return [];
      // Version 1 reports the limit of the parents too, even where they are not mounted.
      return directoriesOf(join(mount, 'memory'), cgroup).map(
        (directory) =>
          /^hierarchical_memory_limit (\d+)$/m.exec(read(join(directory, 'memory.stat')))?.[1],
      );
    });
  // The filter drops "max" and missing files.
  return Math.min(...limits.map(Number).filter((bytes) => bytes > 0));
}
