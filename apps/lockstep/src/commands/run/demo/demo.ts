import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { styleText } from 'node:util';
import { LockstepError } from '@lockstep/model';
import { describeStall, stallLimitMs } from '../../../client/stall-limit.ts';
import { EXIT_NOT_A_MEMBER } from '../../../exit-code.ts';

/** The first member uses the standard ports. The others add 20000, 30000 and so on. */
const PORTS = [
  { peer: 2380, etcd: 2379, zookeeper: 2181, redis: 6379, admin: 7070, consul: 8500 },
  { peer: 22380, etcd: 22379, zookeeper: 22181, redis: 26379, admin: 27070, consul: 28500 },
  { peer: 32380, etcd: 32379, zookeeper: 32181, redis: 36379, admin: 37070, consul: 38500 },
  { peer: 42380, etcd: 42379, zookeeper: 42181, redis: 46379, admin: 47070, consul: 48500 },
  { peer: 52380, etcd: 52379, zookeeper: 52181, redis: 56379, admin: 57070, consul: 58500 },
] as const;
export const DEMO_MEMBERS_MAX = PORTS.length;

type Ports = Readonly<Record<keyof (typeof PORTS)[number], number>>;

/** The highest `--base-port` that leaves six ports for each member. */
export const DEMO_BASE_PORT_MAX = 65_536 - 6 * DEMO_MEMBERS_MAX;

function portsOf(count: number, basePort: number | undefined): readonly Ports[] {
  if (basePort === undefined) return PORTS.slice(0, count);
  return Array.from({ length: count }, (_, i) => {
    const peer = basePort + 5 * i;
    const consul = basePort + 5 * count + i;
    return { peer, etcd: peer + 1, zookeeper: peer + 2, redis: peer + 3, admin: peer + 4, consul };
  });
}

const RESTART_MS = 3000;
/** Longer than a member's own limit, which a paused member cannot keep. */
const STOP_MS_MAX = 10_000;

interface DemoMember {
  readonly name: string;
  readonly args: readonly string[];
  process: ChildProcess | undefined;
  ready: boolean;
}

/** Starts each member as a process, prints commands to try, and restarts members that die. */
export async function runDemo(
  count: number,
  directory: string | undefined,
  basePort?: number,
  tour = false,
): Promise<void> {
  if (tour && count < 3) {
    const why = '--tour kills a member, so it needs at least 3';
    throw new LockstepError('INVALID_OPTION', '--members', `'${count}'`, why);
  }
  const allPorts = portsOf(count, basePort);
  const dir = directory ?? mkdtempSync(join(tmpdir(), 'lockstep-demo-'));
  const cluster = allPorts.map((ports, i) => `n${i + 1}=127.0.0.1:${ports.peer}`).join(',');
  const members = allPorts.map((ports, i): DemoMember => {
    const name = `n${i + 1}`;
    const listeners = Object.entries(ports).flatMap(([protocol, port]) => [
      `--listen-${protocol}`,
      `127.0.0.1:${port}`,
    ]);
    const where = ['--name', name, '--data-dir', join(dir, name), '--initial-cluster', cluster];
    const args = ['serve', ...where, ...listeners, '--count-from-one'];
    return { name, args, process: undefined, ready: false };
  });
  let stopping = false;
  let announced = false;
  const startedAt = Date.now();
  console.log(`starting ${count} ${count === 1 ? 'member' : 'members'}; data in ${dir}`);

  // The tour shows the members' logs only when something fails.
  const heldBack: string[] = [];
  const log = tour ? (line: string) => heldBack.push(line) : console.log;
  const showTour = async (): Promise<void> => {
    const { runTour } = await import('./tour.ts');
    console.log(`Watch it in the console: ${consoleOf(allPorts)}`);
    try {
      await runTour({
        admin: allPorts.map(({ admin }) => `127.0.0.1:${admin}`),
        redisPorts: allPorts.map(({ redis }) => redis),
        directory: dir,
        kill: (name) => members.find((member) => member.name === name)?.process?.kill('SIGKILL'),
      });
      stop(0);
    } catch (error) {
      if (stopping) return;
      console.error([...heldBack, `the tour failed: ${(error as Error).message}`].join('\n'));
      stop(1);
    }
  };

  const start = (member: DemoMember): void => {
    const main = fileURLToPath(new URL('../../../main.js', import.meta.url));
    const child = spawn(process.execPath, [main, ...member.args], {
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    });
    member.process = child;
    prefixLines(child, member.name, log, () => {
      member.ready = true;
      if (announced || !members.every((each) => each.ready)) return;
      announced = true;
      if (tour) void showTour();
      else
        void bridgeJobs(allPorts).then(() => announce(members, allPorts, Date.now() - startedAt));
    });
    child.on('exit', (code, signal) => {
      member.ready = false;
      member.process = undefined;
      if (stopping) return;
      if (code === 2 || !announced) {
        for (const line of heldBack) console.error(line);
        console.error(`${member.name} could not start (exit code ${code ?? signal})`);
        if (!stopping)
          console.error('the lines above say why; if a port is in use, try --base-port');
        stop(1);
        return;
      }
      if (code === EXIT_NOT_A_MEMBER) {
        console.log(styleText('yellow', `${member.name} is no longer a member and stays down`));
        return;
      }
      log(
        `${styleText(
          'yellow',
          `${member.name} is gone (${signal ?? code}); the others keep serving. `,
        )}It starts again in ${RESTART_MS / 1000} s.`,
      );
      setTimeout(() => stopping || start(member), RESTART_MS);
    });
  };
  const stop = (code: number): void => {
    // A closing terminal sends SIGHUP twice, and a second SIGTERM would cut a shutdown short.
    if (stopping) return;
    stopping = true;
    for (const member of members) member.process?.kill('SIGTERM');
    setTimeout(() => {
      for (const member of members) member.process?.kill('SIGKILL');
    }, STOP_MS_MAX).unref();
    const alive = members.filter((member) => member.process !== undefined);
    const gone = alive.map(
      (member) => new Promise((resolve) => member.process?.once('exit', resolve)),
    );
    void Promise.all(gone).then(() => {
      if (directory === undefined) rmSync(dir, { recursive: true, force: true });
      else console.log(`stopped; the data stays in ${dir}`);
      process.exit(code);
    });
  };
  // Writes to a closed terminal fail; the members must still be stopped and the data removed.
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => stop(0));
  process.on('SIGINT', () => stop(0));
  process.on('SIGTERM', () => stop(0));
  process.on('SIGHUP', () => stop(0));
  setTimeout(() => {
    if (announced) return;
    const late = members.filter(({ ready }) => !ready).map(({ name }) => name);
    const cause = `${late.join(', ')} did not become ready; check the disk of ${dir}`;
    console.error([...heldBack, describeStall(cause)].join('\n'));
    stop(1);
  }, stallLimitMs()).unref();
  for (const member of members) start(member);
}

/** Logs a member's output with its name as a prefix. Calls `ready` at its ready line. */
function prefixLines(
  child: ChildProcess,
  name: string,
  log: (line: string) => void,
  ready: () => void,
): void {
  for (const stream of [child.stdout, child.stderr]) {
    let rest = '';
    stream?.setEncoding('utf8').on('data', (text: string) => {
      const lines = (rest + text).split('\n');
      rest = lines.pop() ?? '';
      for (const line of lines) {
        log(`${styleText('dim', `${name} |`)} ${line}`);
        if (line.includes('is ready')) ready();
      }
    });
  }
}

const BRIDGED = 'jobs/*';
const BRIDGE_ATTEMPTS = 50;

/** A new cluster needs a moment to reach the feature level of the bridge. */
async function bridgeJobs(ports: readonly Ports[]): Promise<void> {
  const { sendBridgeChange } = await import('../../locks/bridge.ts');
  const admin = ports.map((each) => `127.0.0.1:${each.admin}`);
  for (let attempt = 1; ; attempt++) {
    try {
      await sendBridgeChange(admin, { action: 'add', name: BRIDGED });
      return;
    } catch (error) {
      const { message } = error as Error;
      if (attempt === BRIDGE_ATTEMPTS || !message.includes('feature level')) {
        console.log(styleText('yellow', `${BRIDGED} could not be bridged: ${message}`));
        return;
      }
      await sleep(100);
    }
  }
}

function announce(members: readonly DemoMember[], ports: readonly Ports[], ms: number): void {
  const count = members.length;
  // Under npm the command is not on the PATH. A bare `npx lockstep` could download another package.
  const lockstep = process.env.npm_command === undefined ? 'lockstep' : 'npx --no-install lockstep';
  const flag = (name: 'admin' | 'redis'): string =>
    ports[0] === PORTS[0] && !process.env.LOCKSTEP_ADMIN
      ? ''
      : ` --${name} ${ports.map((each) => `127.0.0.1:${each[name]}`).join(',')}`;
  const seconds = (ms / 1000).toFixed(1);
  const pids = members.map(({ name, process: child }) => `${name} is ${child?.pid}`).join(', ');
  const endpoints = ports.map(({ etcd }) => `127.0.0.1:${etcd}`).join(',');
  const servers = ports.map(({ zookeeper }) => `127.0.0.1:${zookeeper}`).join(',');
  const lines = [
    '',
    styleText(
      'bold',
      `${membersAre(count)} up after ${seconds} s. Paste in a second terminal, same directory:`,
    ),
    '',
    styleText('dim', '  # The console, in a browser: locks, waiters, keys and the cluster'),
    `  ${consoleOf(ports)}`,
    '',
    styleText('dim', '  # etcd: take a lock, look at its key and token (create_revision)'),
    `  export ETCDCTL_API=3 ETCDCTL_ENDPOINTS=${endpoints}`,
    '  etcdctl put greeting hello && etcdctl get greeting -w fields',
    "  etcdctl lock deploy -- sh -c 'echo holding deploy; sleep 10'",
    '',
    styleText('dim', '  # ZooKeeper: any client, unchanged; token: the czxid that stat shows'),
    `  zkCli.sh -server ${servers} create -e -s /lock- me`,
    '',
    styleText('dim', '  # Redis: the lock you know, with a token'),
    `  redis-cli -p ${ports[0]?.redis} SET order:7 me NX PX 30000 FENCE`,
    `  redis-cli -p ${ports.at(-1)?.redis} LOCK INFO order:7`,
    '',
    styleText('dim', '  # Consul: keys, sessions and locks; token: the header X-Lockstep-Token'),
    `  consul lock -http-addr 127.0.0.1:${ports[0]?.consul} backup echo holding backup`,
    '',
    styleText(
      'dim',
      `  # Locks named ${BRIDGED} are bridged: etcd waits here for the Redis holder`,
    ),
    `  redis-cli -p ${ports[0]?.redis} SET jobs/report me NX PX 5000 FENCE`,
    '  etcdctl lock jobs/report echo now etcd holds it',
    '',
    styleText('dim', '  # Lockstep itself: list all locks; run a command under a lock'),
    `  ${lockstep} status${flag('admin')}`,
    `  ${lockstep} locks${flag('admin')}`,
    `  ${lockstep} lock${flag('redis')} nightly -- sh -c 'echo my token is $LOCKSTEP_TOKEN'`,
    '',
    `Kill the leader (status names it) with kill -9 PID: ${pids}.`,
    'It restarts automatically, and nothing is lost. Ctrl-C stops everything.',
    '',
  ];
  console.log(lines.join('\n'));
}

const consoleOf = (ports: readonly Ports[]): string => `http://127.0.0.1:${ports[0]?.admin}/`;

const membersAre = (count: number) => (count === 1 ? '1 member is' : `${count} members are`);
