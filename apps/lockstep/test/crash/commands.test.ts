// @module-tag release
// @module-tag first
// @module-tag system

// Every command that writes files is killed, and loses power, at each of its file operations.
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { logFile, txn } from '../../../../packages/adapter-zookeeper/test/zookeeper-files.ts';
import { BIN, Cluster } from '../../../../test/support/cluster.ts';
import { memberEnvironment, spawnTied } from '../../../../test/support/processes.ts';
import { isLong } from '../../../../test/support/rounds.ts';
import { testsWith } from '../../../../test/support/tools.ts';
import { lockstep, lockstepJson } from '../run-command.ts';
import { served } from '../started-member.ts';
import { WrittenArchive } from '../written-archive.ts';
import { listing, STRACE_FLAGS, TracedDisk, type Tree, writeTree } from './traced-disk.ts';

/** Runs the command under strace. A member is stopped once it is ready. */
async function traced(flags: string[], words: string[]) {
  const command = ['setpriv', '--pdeathsig', 'KILL', process.execPath, BIN, ...words];
  const env = { ...memberEnvironment(), UV_USE_IO_URING: '0' };
  const child = spawnTied('strace', [...flags, ...command], { env });
  let text = '';
  for (const stream of [child.stdout!, child.stderr!]) {
    stream.on('data', (bytes) => {
      text += bytes;
      const pid = /is ready.*pid (\d+)/.exec(String(bytes))?.[1];
      if (pid !== undefined) process.kill(Number(pid));
    });
  }
  const [code, signal] = await once(child, 'close');
  return { end: code ?? signal, text };
}

describe.runIf(testsWith('strace'))('a crash', () => {
  // The syncs of hundreds of starts are free in memory.
  const parent = fs.existsSync('/dev/shm') ? '/dev/shm' : tmpdir();
  const root = join(parent, `lockstep-crash-${process.pid}-${Date.now()}`);
  const [disk, trace] = [join(root, 'disk'), join(root, 'trace')];
  const data = join(disk, 'data');
  const restore = (from: string) => ['snapshot', 'restore', join(root, from), '--data-dir', data];
  const serve = ['serve', '--data-dir', data, '--listen-peer', '127.0.0.1:0'].concat(
    ['etcd', 'zookeeper', 'redis', 'consul', 'admin'].flatMap((one) => [`--listen-${one}`, 'none']),
  );
  let cluster: Cluster;
  let admin: string[];

  /**
   * `judge` names the outcome of each distinct state. Returns these outcomes, and checks that a
   * power loss after the command has ended leaves 'new'.
   */
  async function outcomes(words: string[], judge: () => Promise<string>): Promise<string[]> {
    const model = new TracedDisk(disk);
    const isFirstStart = words[0] === 'serve' && !fs.existsSync(data);
    expect(await traced([...STRACE_FLAGS, '-o', trace], words)).toMatchObject({ end: 0 });
    const real = listing(new TracedDisk(disk).killed);
    const seen = new Map<string, string>();
    async function outcomeOf(tree: Tree, when: string): Promise<string> {
      // Short runs leave the states of the lock to the first start, and ignore trailing zeros.
      const isRelevant = (line: string) => isFirstStart || !line.startsWith('data/lock/');
      const lines = listing(tree);
      const key = isLong
        ? lines.join('\n')
        : lines.filter(isRelevant).join('\n').replace(/ \d+ /g, ' ');
      if (!seen.has(key)) {
        writeTree(disk, tree);
        const outcome = await judge().catch((cause) => {
          throw new Error(`${when}: ${cause.message}${key}`, { cause });
        });
        seen.set(key, outcome);
      }
      return seen.get(key)!;
    }
    await outcomeOf(model.killed, 'before');
    for (const line of fs.readFileSync(trace, 'latin1').split('\n')) {
      const call = model.apply(line);
      if (call === undefined) continue;
      await outcomeOf(model.killed, `killed after ${call}`);
      for (const tree of model.powerless) await outcomeOf(tree, `power lost after ${call}`);
    }
    expect(listing(model.killed), 'the replay missed a system call').toEqual(real);
    for (const tree of model.powerless) expect(await outcomeOf(tree, 'at the end')).toBe('new');
    return [...new Set(seen.values())].sort();
  }

  const filesIn = (path: string): string[] =>
    (fs.existsSync(path) ? fs.readdirSync(path, { recursive: true, encoding: 'utf8' }) : [])
      .filter((name) => fs.statSync(join(path, name)).isFile())
      .sort();

  /** A second run removes folders unread, so short runs try it once for each set of folders. */
  const tried = new Set<string>();
  function triesRemedy(): boolean {
    const names = filesIn(data).map((name) => name.split('/')[0]);
    const key = [...new Set(names)].join();
    const isNew = !tried.has(key);
    tried.add(key);
    return isLong || isNew;
  }

  async function expectRestored(keys: number): Promise<void> {
    const found = await served(data);
    expect(found.keys).toBe(keys);
    expect(found.revision).toBeGreaterThan(2 ** 40);
  }

  beforeAll(async () => {
    fs.mkdirSync(join(root, 'zookeeper'), { recursive: true });
    fs.writeFileSync(join(root, 'zookeeper/log.1'), logFile(1, [txn.create('/a', 1)]));
    await new WrittenArchive(join(root, 'archive')).entry(10, 100).snapshot();
    cluster = await Cluster.start(1);
    const { ports } = cluster.members[0]!;
    admin = ['--admin', `127.0.0.1:${ports.admin}`];
    await lockstep('put', 'key', 'value', ...admin);
    await lockstep('snapshot', 'save', join(root, 'lockstep'), ...admin);
    const url = `http://127.0.0.1:${ports.etcd}/v3/maintenance/snapshot`;
    const lines = (await (await fetch(url, { method: 'POST', body: '{}' })).text()).trim();
    const blobs = lines
      .split('\n')
      .map((one) => Buffer.from(JSON.parse(one).result.blob, 'base64'));
    fs.writeFileSync(join(root, 'etcd'), Buffer.concat(blobs));
  });
  beforeEach(() => writeTree(disk, [['', null]]));
  afterAll(async () => {
    await cluster.stop();
    fs.rmSync(root, { recursive: true, force: true });
  });

  it.each([
    ['lockstep', 1],
    ['etcd', 1],
    ['zookeeper', 0],
    ['archive', 0],
  ])('of a restore from %s never leaves a member without the data', async (source, keys) => {
    // A mount point exists beforehand, and is not empty.
    if (source === 'etcd') fs.mkdirSync(join(data, 'lost+found'), { recursive: true });
    const found = await outcomes(restore(source), async () => {
      if (fs.existsSync(join(data, 'identity.json'))) return expectRestored(keys).then(() => 'new');
      const isUntouched = filesIn(data).every((name) => name.startsWith('lock/'));
      if (!isUntouched) await expect(served(data)).rejects.toThrow('restore did not finish');
      if (triesRemedy()) await lockstep(...restore(source)).then(() => expectRestored(keys));
      return isUntouched ? 'old' : 'refused';
    });
    expect(found).toEqual(['new', 'old', 'refused']);
  });

  it.each([
    ['opens its source', join(root, 'lockstep')],
    ['writes its checkpoint', join(data, 'images/image-1/LOCK')],
  ])('by a real SIGKILL while a restore %s makes `serve` name the remedy', async (_, path) => {
    const kill = ['-f', '-o', trace, '-P', path, '-e', 'inject=openat:signal=KILL'];
    expect(await traced(kill, restore('lockstep'))).toMatchObject({ end: 'SIGKILL' });
    // A second attempt that fails must not clear the refusal.
    await expect(lockstep(...restore('trace'))).rejects.toThrow('not a Lockstep or etcd snapshot');
    const text = expect.stringContaining('repeat `lockstep snapshot restore`');
    expect(await traced(['-e', 'trace=none'], serve)).toEqual({ end: 2, text });
    await lockstep(...restore('lockstep'));
    await expectRestored(1);
  });

  it('of `recover` leaves the old or the new cluster, and a way back', async () => {
    await lockstep(...restore('lockstep'));
    const issued = (await served(data)).revision;
    const identity = (suffix = '') => fs.readFileSync(join(data, `identity.json${suffix}`), 'utf8');
    const [before, bump] = [identity(), 5e13];
    const former = `.before-${JSON.parse(before.split('\n')[0]!).cluster}`;
    const recover = ['recover', '--yes', '--data-dir', data, '--bump-revision', String(bump)];
    const found = await outcomes(recover, async () => {
      const isOld = identity() === before;
      if (!isOld || fs.existsSync(join(data, `identity.json${former}`))) {
        expect(identity(former)).toBe(before);
      }
      const repeats = isOld && triesRemedy();
      if (repeats) await lockstep(...recover);
      const { keys, revision } = await served(data);
      expect([keys, revision >= issued, revision > bump]).toEqual([1, true, repeats || !isOld]);
      return isOld ? 'old' : 'new';
    });
    expect(found).toEqual(['new', 'old']);
  });

  it('of a first start leaves a directory that starts', async () => {
    const found = await outcomes([...serve, '--advertise-peer', '127.0.0.1:1'], async () => {
      const isMember = fs.existsSync(join(data, 'identity.json'));
      expect(await served(data)).toMatchObject({ keys: 0 });
      return isMember ? 'new' : 'old';
    });
    expect(found).toEqual(['new', 'old']);
  });

  it('of the first start after a restore loses neither the data nor the floor', async () => {
    await lockstep(...restore('lockstep'));
    expect(await outcomes(serve, () => expectRestored(1).then(() => 'new'))).toEqual(['new']);
  });

  it('of `snapshot save` leaves the old or the new file', async () => {
    fs.copyFileSync(join(root, 'etcd'), data);
    const found = await outcomes(['snapshot', 'save', data, ...admin], async () =>
      (await lockstepJson('snapshot', 'status', data)).format === 'etcd' ? 'old' : 'new',
    );
    expect(found).toEqual(['new', 'old']);
  });

  it('of `backup keygen` leaves a key, or a file that is refused', async () => {
    const found = await outcomes(['backup', 'keygen', data], async () => {
      if (!fs.existsSync(data)) return 'old';
      await expect(lockstep('backup', 'keygen', data)).rejects.toThrow('name another file');
      const used = lockstep('backup', 'verify', join(root, 'archive'), '--decrypt-with', data);
      return used.then(
        () => 'new',
        (error) => error.code,
      );
    });
    expect(found).toEqual(['INVALID_OPTION', 'new', 'old']);
  });

  it.each([
    ['n1=a', ['new', 'old', 'refused']],
    ['member n2=b', ['new', 'old']],
    ['client shop', ['new', 'old']],
    ['renew', ['new']],
  ])('of `init %s` leaves only whole folders', async (text, expected) => {
    const init = (words: string, dir = data) => ['init', ...words.split(' '), '--dir', dir];
    const model = join(root, text);
    if (text !== 'n1=a') for (const dir of [data, model]) await lockstep(...init('n1=a', dir));
    await lockstep(...init(text, model));
    const visible = (dir: string) => filesIn(dir).filter((name) => !/(^|\/)\./.test(name));
    const found = await outcomes(init(text), async () => {
      for (const name of visible(data)) {
        expect(fs.statSync(join(data, name)).size, name).toBeGreaterThan(0);
        expect(visible(join(data, name, '..'))).toEqual(visible(join(model, name, '..')));
      }
      let outcome = visible(data).length === visible(model).length ? 'new' : 'old';
      if (outcome === 'old') {
        await lockstep(...init(text)).catch(({ message }) => {
          expect(message).toContain('an earlier `lockstep init` did not finish');
          outcome = 'refused';
          fs.rmSync(data, { recursive: true });
          return lockstep(...init(text));
        });
      }
      const script = (dir: string) => fs.readFileSync(join(dir, 'admin/run'), 'utf8');
      expect([visible(data), script(data)]).toEqual([visible(model), script(model)]);
      return outcome;
    });
    expect(found).toEqual(expected);
  });

  it.each([false, true])('of `certs` leaves matching pairs (second run: %s)', async (isSecond) => {
    const certs = ['certs', '--dir', data];
    if (isSecond) await lockstep(...certs);
    const found = await outcomes(certs, async () => {
      const read = (name: string) => fs.readFileSync(join(data, `${name}.pem`));
      const names = ['ca', 'member', 'client'].filter((one) => fs.existsSync(`${data}/${one}.pem`));
      for (const name of names) {
        const key = createPrivateKey(read(`${name}-key`));
        expect(new X509Certificate(read(name)).checkPrivateKey(key), name).toBe(true);
      }
      await lockstep(...certs);
      return names.length === 3 ? 'new' : 'missing';
    });
    expect(found).toEqual(['missing', 'new']);
  });
});
