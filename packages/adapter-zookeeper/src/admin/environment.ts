import { arch, freemem, homedir, hostname, release, totalmem, type, userInfo } from 'node:os';
import type { Server } from '../session/server.ts';

const MEBIBYTE = 1024 * 1024;

/** Architectures that Java names differently from Node.js. */
const PROCESSORS: Readonly<Record<string, string>> = { x64: 'amd64', arm64: 'aarch64' };

/** The output of `envi`, with ZooKeeper's keys where they apply. */
export function environmentOf({ settings }: Server): Record<string, string> {
  return {
    'zookeeper.version': settings.version,
    'host.name': hostname(),
    ...systemProperties(),
    'os.memory.free': `${Math.floor(freemem() / MEBIBYTE)}MB`,
    'os.memory.max': `${Math.floor(totalmem() / MEBIBYTE)}MB`,
    'os.memory.total': `${Math.floor(totalmem() / MEBIBYTE)}MB`,
  };
}

/** The Java system properties that also apply to a Node.js process. */
export function systemProperties(): Record<string, string> {
  return {
    'node.version': process.version,
    'os.name': type(),
    'os.arch': PROCESSORS[arch()] ?? arch(),
    'os.version': release(),
    'user.name': userNameOrId(),
    'user.home': homedir(),
    'user.dir': process.cwd(),
  };
}

/** In a container the user may have no name. */
function userNameOrId(): string {
  try {
    return userInfo().username;
  } catch {
    return String(process.getuid?.() ?? '');
  }
}
