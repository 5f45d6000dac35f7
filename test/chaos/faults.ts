// The table of faults. Clients still reach a node whose peer connections are broken, because that
// is where stale answers would come from.
import assert from 'node:assert';
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { MAIN, type Member } from '../support/cluster.ts';
import { pass, until } from '../support/until.ts';
import { NODES, type Nodes } from './nodes.ts';
import type { Random } from './random.ts';

export interface Scene {
  readonly random: Random;
  /** Runs a planned restart. A workload uses it to learn when a node is away. */
  restarting(node: number, restart: () => Promise<void>): Promise<void>;
}

export type Repair = () => unknown;
/** Resolves once the fault is in place. A fault that is over by then returns no repair. */
type Inject = (nodes: Nodes, node: number, scene: Scene) => Promise<Repair | undefined>;

const PATIENCE_MS = 120_000;

export const FAULTS = {
  none: async () => undefined,
  async kill(nodes, node) {
    await nodes.halt(node, 'SIGKILL');
    return () => nodes.resume(node);
  },
  /** Requests wait in the node's sockets. */
  async freeze(nodes, node) {
    nodes.signal(node, 'SIGSTOP');
    return () => nodes.signal(node, 'SIGCONT');
  },
  /** As a container's CPU limit does it: the node runs for a fifth of each 100 ms. */
  throttle: async (nodes, node) =>
    repeat(async () => {
      nodes.signal(node, 'SIGSTOP');
      await pass(80);
      nodes.signal(node, 'SIGCONT');
      await pass(20);
    }),

  /** Peer connections are reset, new ones too. */
  reset: (nodes, node) => onLinks(nodes, node, (a, b) => nodes.network.cut(a, b)),
  /** Peer traffic is held back, and delivered afterwards. */
  delay: (nodes, node) => onLinks(nodes, node, (a, b) => nodes.network.silence(a, b)),
  'delay one way'(nodes, node, { random }) {
    const isOutgoing = random.chance(0.5);
    return onLinks(nodes, node, (a, b) => nodes.network.silence(a, b, isOutgoing ? a : b));
  },
  'slow links': (nodes, node, { random }) =>
    onLinks(nodes, node, (a, b) => nodes.network.delay(a, b, random.between(5, 250))),
  'lose packets': (nodes, node, { random }) =>
    onLinks(nodes, node, (a, b) => nodes.network.lose(a, b, () => random.chance(0.1))),
  'reset a link': (nodes, node) => onLinks(nodes, node, (a, b) => nodes.network.cut(a, b), 1),
  'delay a link one way': (nodes, node) =>
    onLinks(nodes, node, (a, b) => nodes.network.silence(a, b, a), 1),
  'flap a link': async (nodes, node, { random }) =>
    repeat(async () => {
      const repair = await onLinks(nodes, node, (a, b) => nodes.network.cut(a, b), 1);
      await pass(random.between(50, 400));
      repair();
      await pass(random.between(50, 400));
    }),

  'slow disk': slowSyncs(5, 200),
  'slower disk': slowSyncs(200, 450),
  'stalling disk': slowSyncs(200, 3000),
  async 'full disk'({ smallDisks, cluster }, node) {
    assert(smallDisks && cluster, 'only Lockstep has disks that can be filled');
    const { name } = cluster.members[node]!;
    smallDisks.fill(name);
    return () => smallDisks.empty(name);
  },

  /** If the node leads already, the next one takes over. */
  async transfer(nodes, node) {
    await nodes.transfer(node === (await nodes.leader()) ? (node + 1) % 3 : node);
    return undefined;
  },
  restart: (nodes, node, scene) => restart(nodes, [node], scene),
  'rolling restart': (nodes, node, scene) => restart(nodes, from(node), scene),
  /** The next member of an older release becomes this build, with or without a clean stop. */
  async upgrade(nodes, node, scene) {
    const members = membersOf(nodes);
    const old = from(node).find((each) => members[each]!.main !== MAIN) ?? node;
    members[old]!.main = MAIN;
    return restart(nodes, [old], scene, scene.random.chance(0.7) ? 'SIGTERM' : 'SIGKILL');
  },
  replace,
} satisfies Record<string, Inject>;

export type Fault = keyof typeof FAULTS;

/** All nodes, beginning with this one. */
const from = (node: number): number[] => NODES.map((offset) => (node + offset) % 3);

/** Changes the node's links to the next `count` nodes. */
async function onLinks(
  { ids, network }: Nodes,
  node: number,
  change: (own: number, other: number) => void,
  count = 2,
): Promise<Repair> {
  for (const other of from(node).slice(1, 1 + count)) change(ids[node]!, ids[other]!);
  return () => network.heal();
}

function repeat(step: () => Promise<void>): Repair {
  let isOver = false;
  const running = (async () => {
    while (!isOver) await step();
  })();
  return () => {
    isOver = true;
    return running;
  };
}

function slowSyncs(minMs: number, maxMs: number): Inject {
  return async (nodes, node, { random }) => {
    await nodes.slowSyncs(node, random.between(minMs, maxMs));
    return () => nodes.slowSyncs(node, 0);
  };
}

async function restart(
  nodes: Nodes,
  order: readonly number[],
  scene: Scene,
  signal: NodeJS.Signals = 'SIGTERM',
): Promise<undefined> {
  for (const node of order) {
    await scene.restarting(node, async () => {
      await nodes.halt(node, signal);
      nodes.resume(node);
      await nodes.serves(node);
    });
  }
}

function membersOf({ cluster }: Nodes): Member[] {
  assert(cluster, 'this fault needs Lockstep');
  return cluster.members;
}

/** A member is lost with its directory. A new one takes its name and its ports. */
async function replace(nodes: Nodes, node: number): Promise<undefined> {
  const members = membersOf(nodes);
  const [lost, through] = [members[node]!, members[(node + 1) % 3]!];
  const peer = `127.0.0.1:${lost.peerPort}`;
  const admin = `--admin=127.0.0.1:${through.ports.admin}`;
  /** What the command prints, or nothing if it fails. */
  const lockstep = (...words: string[]): Promise<string> =>
    promisify(execFile)(process.execPath, [MAIN, 'member', ...words, admin]).then(
      ({ stdout }) => stdout,
      () => '',
    );
  // Another fault may have taken the majority away. So an operator looks, and tries again.
  async function change(words: string[], isListed: boolean): Promise<void> {
    const isDone = async (): Promise<boolean> => {
      await lockstep(...words);
      const list = await lockstep('list', '--json');
      return list !== '' && list.includes(peer) === isListed;
    };
    await until(isDone, PATIENCE_MS, () => `member ${words.join(' ')}`);
  }

  await lost.stop('SIGKILL');
  const newcomer = await nodes.cluster!.newcomer(lost);
  const { output, outputMax, failures } = lost;
  members[node] = Object.assign(newcomer, { output, outputMax, failures });
  await change(['remove', lost.name], false);
  await change(['add', lost.name, '--peer', peer], true);
  newcomer.start();
  const votes = async () => (await lockstep('promote', lost.name)).includes('votes');
  await until(votes, PATIENCE_MS, () => `${lost.name} votes: ${newcomer.output.slice(-3000)}`);
  await nodes.serves(node);
  nodes.ids[node] = (await newcomer.status())!.self.id;
}
