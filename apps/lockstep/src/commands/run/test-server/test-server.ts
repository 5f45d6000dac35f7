// `lockstep demo --test`: an ordinary member in this process, and controls around it. The member
// itself knows nothing of them, so no setting can turn them on in production.
import { fstatSync, mkdtempSync } from 'node:fs';
import { createServer, type IncomingMessage } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { LockMonitor } from '@lockstep/admin';
import { createRaft } from '@lockstep/raft';
import { caughtUp, submitted } from '@lockstep/replica';
import { encodeAdvanceRevision } from '@lockstep/state-machine';
import { ADAPTERS } from '../../../adapters/registry.ts';
import { workSourceOf } from '../../../adapters/work.ts';
import { removeTree } from '../../../client/remove-tree.ts';
import { watchForStall } from '../../../client/stall-limit.ts';
import { clockFloor } from '../../../member/revision-floor.ts';
import { parseAddress } from '../../../settings/option-value.ts';
import { PROTOCOLS } from '../../../settings/options.ts';
import { resolveSettings } from '../../../settings/settings.ts';
import { serve } from '../serve.ts';
import { expire } from './expire.ts';
import { Gate, listenOnLoopback } from './gate.ts';
import { makeDue } from './make-due.ts';

const ANY_PORT = '127.0.0.1:0';

type Controls = Readonly<Record<string, (query: URLSearchParams) => unknown>>;

/** Prints the addresses as one line of JSON when the member is ready. */
export async function runTestServer(): Promise<void> {
  exitWithCaller();
  const started = watchForStall('a disk or mount does not answer; check TMPDIR');
  const directory = mkdtempSync(join(tmpdir(), 'lockstep-test-server-'));
  process.on('exit', () => removeTree(directory));
  const flags: Record<string, string> = {
    'data-dir': join(directory, 'data'),
    'log-level': 'error',
    // Otherwise the member would wait if the tests have set the clock back.
    'count-from-one': 'true',
    'listen-peer': ANY_PORT,
    'listen-admin': ANY_PORT,
  };
  const gates = new Map<string, Gate>(PROTOCOLS.map((name) => [name, new Gate()]));
  const addresses: Record<string, string> = {};
  for (const [name, gate] of gates) {
    addresses[name] = await listenOnLoopback(gate.server);
    flags[`advertise-${name}`] = addresses[name];
    flags[`listen-${name}`] = ANY_PORT;
  }
  // The environment is left out: its variables may describe a real cluster.
  const settings = resolveSettings(flags, {}, {});
  let raft: ReturnType<typeof createRaft> | undefined;
  const { replica, protocols, admin } = await serve(
    settings,
    [],
    undefined,
    ADAPTERS,
    (...args) => {
      raft = createRaft(...args);
      return raft;
    },
  );
  // A shorter election timeout would also change the leases' least TTL.
  raft!.campaign();
  await caughtUp(replica);
  // As after a restore, tokens start from the clock, above those of earlier runs.
  await submitted(replica, encodeAdvanceRevision(clockFloor().revision));

  const locks = new LockMonitor(
    replica,
    ADAPTERS.map(({ adapter }) => adapter),
  );
  const ports = new Map(protocols.map(({ adapter, open }) => [adapter.name, portOf(open)]));
  const openGates = (): void => {
    for (const [name, gate] of gates) gate.open(ports.get(name)!);
  };
  const control = await serveControls({
    '/expire': (query) => expire(locks, ports, query.get('name') ?? ''),
    '/make-due': (query) => makeDue(workSourceOf(replica), query.get('name') ?? ''),
    '/disconnect': () => {
      for (const gate of gates.values()) gate.shut();
    },
    '/reconnect': openGates,
  });
  openGates();
  started();
  console.log(JSON.stringify({ ...addresses, admin: `127.0.0.1:${portOf(admin)}`, control }));
}

/** The system closes a pipe however its other end dies. The data needs no orderly shutdown. */
function exitWithCaller(): void {
  const exit = (): never => process.exit(0);
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, exit);
  const input = fstatSync(0);
  if (input.isCharacterDevice() || input.isFile()) return;
  process.stdin.on('end', exit).on('error', exit).resume();
}

function portOf(listener: unknown): number {
  const { port, address } = listener as { port?: number; address: string };
  return port ?? parseAddress(address)!.port;
}

function serveControls(controls: Controls): Promise<string> {
  async function answer({ method, url, headers }: IncomingMessage): Promise<[number, string]> {
    if (headers.origin !== undefined) return [403, 'Web pages may not use the controls'];
    const { pathname, searchParams } = new URL(url!, 'http://localhost');
    const control = method === 'POST' ? controls[pathname] : undefined;
    if (control === undefined) {
      return [404, 'POST to /expire?name=NAME, /make-due?name=NAME, /disconnect or /reconnect'];
    }
    await control(searchParams);
    return [200, 'OK'];
  }
  const server = createServer(async (request, response) => {
    const [status, text] = await answer(request).catch(
      ({ message }: Error) => [409, message] as const,
    );
    response.writeHead(status, { 'content-type': 'text/plain; charset=utf-8' }).end(`${text}\n`);
  });
  return listenOnLoopback(server);
}
