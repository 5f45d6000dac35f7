import { readFile, readlink } from 'node:fs/promises';

/** Placeholder for a value that the system does not report: only Linux has /proc. */
const UNKNOWN = '-';

/** Process id, its namespace, its start time and the boot id: process ids alone are reused. */
export async function identifySelf(): Promise<string> {
  const { startedAt } = await readStat(process.pid);
  return `${process.pid} ${await ownNamespace()} ${startedAt} ${await bootId()}`;
}

/** True only when the process is certainly dead. One in another namespace cannot be seen. */
export async function isDead(identity: string): Promise<boolean> {
  const [id = '', namespace, startedAt = UNKNOWN, boot = UNKNOWN] = identity.trim().split(' ');
  // A lock file is created with its content, so only a power loss leaves an incomplete one.
  if (!/^[1-9]\d*$/.test(id) || namespace === undefined) return true;
  if (namespace !== (await ownNamespace())) return false;
  if (differ(boot, await bootId())) return true;
  try {
    process.kill(Number(id), 0);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ESRCH') return true;
  }
  const now = await readStat(Number(id));
  return now.isZombie || differ(startedAt, now.startedAt);
}

const differ = (a: string, b: string): boolean => a !== UNKNOWN && b !== UNKNOWN && a !== b;

const ownNamespace = (): Promise<string> => readlink('/proc/self/ns/pid').catch(() => UNKNOWN);

const bootId = (): Promise<string> =>
  readFile('/proc/sys/kernel/random/boot_id', 'utf8').then(
    (text) => text.trim() || UNKNOWN,
    () => UNKNOWN,
  );

async function readStat(pid: number): Promise<{ startedAt: string; isZombie: boolean }> {
  const stat = await readFile(`/proc/${pid}/stat`, 'utf8').catch(() => '');
  // The name in parentheses may hold anything. After it: state (0), threads (17), start time (19).
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  // The main thread becomes a zombie first; another thread may still be finishing a write.
  const isZombie = fields[0] === 'Z' && Number(fields[17]) <= 1;
  return { startedAt: fields[19] ?? UNKNOWN, isZombie };
}
