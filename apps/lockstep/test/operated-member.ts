// One in-process member with all four protocols and an admin port. Time passes only on request.
import { ClusterMonitor, LockHistory, LockMonitor, Metrics, startAdmin } from '@lockstep/admin';
import { Journal, memoryFiles } from '@lockstep/journal';
import { onTestFinished } from 'vitest';
import { bridgedMember } from '../../../test/support/bridged-member.ts';
import { adminContents } from '../src/adapters/admin.ts';
import { ADAPTER_PORTS } from '../src/adapters/registration.ts';
import { ADAPTERS } from '../src/adapters/registry.ts';
import { lockstep, lockstepJson } from './run-command.ts';

const extensions = ADAPTERS.map(({ adapter }) => adapter.extension);

/** `awaited` stands for the Redis locks that clients wait for outside a queue. */
export async function operatedMember(
  awaited: readonly string[] = [],
  more = {},
  level = 4,
  bytesMax = 2 ** 23,
) {
  const member = await bridgedMember(level);
  const { replica, clock } = member;
  const cluster = new ClusterMonitor({
    replica,
    clock,
    bridges: { extensions, access: () => ({}) },
  });
  const files = memoryFiles();
  const journal = new Journal({ files, bytesMax, retentionMs: Infinity, origin: '' });
  const logged: string[] = [];
  const context = {
    replica,
    settings: { 'trusted-ca-file': '' },
    monitor: cluster,
    history: new LockHistory(
      new LockMonitor(
        replica,
        ADAPTERS.map(({ adapter }) => adapter),
        journal,
      ),
      cluster,
      (text) => logged.push(text),
    ),
    metrics: new Metrics(replica),
    audit: cluster.audit,
  };
  const served = [...member.servers].map(([name, open]) => ({
    adapter: { name },
    open: { ...open, awaitedLocks: () => (name === 'redis' ? awaited : []) },
  }));
  const contents = adminContents(context, ADAPTERS, served);
  const where = { version: '0', host: '127.0.0.1', port: 0, ports: ADAPTER_PORTS };
  const admin = await new Promise((resolve, reject) =>
    startAdmin({ ...context, ...contents, ...where, ...more }, (error, open) =>
      open ? resolve(open) : reject(error),
    ),
  );
  onTestFinished(() => new Promise<void>((closed) => admin.close(closed)));
  const address = `127.0.0.1:${admin.port}`;
  return {
    ...member,
    cluster,
    logged,
    journal,
    files,
    routes: contents.routes,
    address,
    get: async (path: string) => (await fetch(`http://${address}/api/${path}`)).json(),
    run: (...words: string[]) => lockstep(...words, '--admin', address),
    json: (...words: string[]) => lockstepJson(...words, '--admin', address),
  };
}
