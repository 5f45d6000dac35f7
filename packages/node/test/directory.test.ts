import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { setImmediate } from 'node:timers/promises';
import { crc32, gunzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { openNode } from '../src/index.ts';
import { Cluster, errorOf, eventually, type Options } from './cluster.ts';

/** A closed member whose log has been shortened, and its commands. */
async function used() {
  const cluster = await Cluster.start(1, { snapshotBytes: 1 });
  const commands: string[] = [];
  const seen = new Set<string>();
  const snapshot = cluster.path(1, 'snapshot');
  while (seen.size < 4) {
    await cluster.nodes[1].propose(commands[commands.push(`command ${commands.length}`) - 1]);
    if (existsSync(snapshot)) seen.add(readFileSync(snapshot, 'latin1'));
  }
  await cluster.nodes[1].close();
  return { cluster, commands };
}

function edit(path: string, change: (text: string) => string): void {
  writeFileSync(path, change(readFileSync(path, 'latin1')), 'latin1');
}

describe("a node's directory", { timeout: 120_000 }, () => {
  it('holds the state for the next start, and refuses each kind of damage', async () => {
    const { cluster, commands } = await used();
    const path = (name: string) => cluster.path(1, name);
    const segment = `wal/${readdirSync(path('wal')).find((name) => name.endsWith('.wal'))}`;
    const newer = (text: string) => {
      const line = `${text.split('\n')[0].replace('node 1', 'node 2')}\n`;
      return `${line}${crc32(line).toString(16).padStart(8, '0')}\n`;
    };
    const faults: [() => void, string][] = [
      [() => rmSync(path('snapshot')), 'its snapshot is missing'],
      [() => edit(path('snapshot'), (text) => text.slice(0, -8)), 'it ends early'],
      [() => edit(path('snapshot'), (text) => text.replace('command', 'commanD')), 'checksum'],
      [() => edit(path('snapshot'), (text) => text.replace('01', '02')), 'unknown format 02'],
      [() => rmSync(path('wal'), { recursive: true }), 'the log in'],
      [() => edit(path(segment), (text) => `x${text.slice(1)}`), 'the log in'],
      [() => rmSync(path('identity.json')), 'no identity.json'],
      [() => edit(path('identity.json'), (text) => ` ${text}`), 'identity.json is damaged'],
      [() => edit(path('identity.json'), newer), 'was written by "@lockstep/node 2"'],
    ];
    const filter = (source: string) => !source.includes('spare');
    cpSync(path(''), cluster.path(9), { recursive: true, filter });
    for (const [fault, message] of faults) {
      fault();
      expect((await errorOf(cluster.open(1))).message).toContain(message);
      rmSync(path(''), { recursive: true });
      cpSync(cluster.path(9), path(''), { recursive: true });
    }
    await cluster.open(1);
    expect(cluster.lists[1]).toEqual(commands);
  });

  it('opens with every acknowledged command after a close in the middle of writes', async () => {
    const cluster = await Cluster.start(1);
    for (let round = 0; round < 10; round++) {
      const node = cluster.nodes[1];
      const first = node.propose(`first ${round}`);
      await setImmediate();
      node.propose(`second ${round}`).catch(() => {});
      await first;
      await node.close();
      await cluster.open(1);
      expect(cluster.lists[1]).toContain(`first ${round}`);
      await cluster.read(1);
    }
  });

  it('is refused by another member or cluster, a second process and a bad restore', async () => {
    const { cluster } = await used();
    const refusals: [Options, string, string][] = [
      [{ id: 2 }, 'WRONG_DIRECTORY', 'belongs to member 1, not to 2'],
      [{ cluster: 'other' }, 'WRONG_DIRECTORY', `with the peers 1=${cluster.address(1)}`],
      [{ peers: { 1: cluster.address(2) } }, 'WRONG_DIRECTORY', 'belongs to another cluster'],
      [{ restore() {} }, 'STATE_MACHINE', 'before it had read all chunks'],
    ];
    for (const [options, code, message] of refusals) {
      const error = await errorOf(cluster.open(1, options));
      expect([error.code, error.message]).toEqual([code, expect.stringContaining(message)]);
    }
    await cluster.open(1);
    expect((await errorOf(cluster.open(1))).message).toContain('in use by another process');
    const second = cluster.open(1, { directory: cluster.path(2) });
    expect((await errorOf(second)).message).toContain(`${cluster.address(1)} is in use`);
  });

  it('gets a new snapshot if the one that a new member needs is damaged', async () => {
    const { cluster, commands } = await used();
    const node = await cluster.open(1, { snapshotBytes: 2 ** 30 });
    edit(cluster.path(1, 'snapshot'), (text) => text.replace('command', 'commanD'));
    await node.addMember(2, cluster.address(2));
    await cluster.open(2);
    await eventually(() => cluster.lists[2]).toEqual(commands);
  });

  it('opens in format 1', async () => {
    const cluster = await Cluster.plan(1);
    // The directory's files by name, in base64.
    const stored = gunzipSync(readFileSync(new URL('./format-1.json.gz', import.meta.url)));
    mkdirSync(cluster.path(1, 'wal'), { recursive: true });
    for (const [name, bytes] of Object.entries<string>(JSON.parse(stored.toString()))) {
      writeFileSync(cluster.path(1, name), bytes, 'base64');
    }
    const node = await cluster.open(1, { peers: { 1: 'stored.invalid:1' } });
    expect(await cluster.read(1)).toEqual(['in the snapshot', '', 'in the log']);
    expect(node.status().members).toEqual([{ id: 1, address: 'stored.invalid:1', isVoter: true }]);
    expect((await errorOf(node.addMember(2, cluster.address(2)))).message).toContain('been used');
  });
});

it.each<[object, string]>([
  [{ id: '1' }, 'id must be of type number, not string'],
  [{ id: Number.NaN }, 'id must be an integer from 1'],
  [{ id: 2 }, 'member 2 is not in peers'],
  [{ peers: ['a:1'] }, 'peers must be an object'],
  [{ peers: { 1: 'a:1', 2: 'a:1' } }, 'the address a:1 twice'],
  [{ peers: { 1: 'http://a:1' } }, 'peers[1] must be HOST:PORT'],
  [{ peers: { 1: 'a:70000' } }, 'peers[1] must be HOST:PORT'],
  [{ restore: undefined }, 'restore must be of type function'],
  [{ timeout: 5 }, 'timeout is not an option'],
  [{ electionMs: 1 }, 'electionMs must be an integer from 50'],
  [{ tls: { certFile: 'a', keyFile: 'b' } }, 'tls must have exactly the paths caFile'],
  [{ tls: { certFile: 'none.pem', keyFile: 'none.pem', caFile: 'none.pem' } }, 'tls: none.pem'],
])('refuses the options %j before it writes anything', async (wrong, message) => {
  const directory = (await Cluster.plan(1)).path(1);
  const machine = { apply() {}, snapshot: () => '', restore() {} };
  const options = { ...machine, id: 1, directory, peers: { 1: '127.0.0.1:1' }, ...wrong };
  const error = await errorOf(openNode(options));
  expect([error.code, error.message]).toEqual([
    'INVALID_ARGUMENT',
    expect.stringContaining(message),
  ]);
  expect(existsSync(directory)).toBe(false);
});
