import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { Cluster } from '../support/cluster.ts';
import { temporaryDirectory } from '../support/directories.ts';
import { SocketClient } from '../support/zookeeper.ts';

async function wordsAt(flags: string[]): Promise<(word: string) => Promise<string>> {
  const cluster = await Cluster.start(1, flags);
  onTestFinished(() => cluster.stop());
  return (word) => SocketClient.word(`127.0.0.1:${cluster.members[0]!.ports.zookeeper}`, word);
}

it('--zookeeper-words allows its words, and changes nothing else', async () => {
  const ask = await wordsAt(['--zookeeper-words', 'stat,envi']);
  expect(await ask('stat')).toContain('Clients:');
  expect(await ask('ruok')).toBe('imok');
  expect(await ask('dump')).toContain('not in the whitelist');
  expect(await ask('conf')).toContain('minSessionTimeout=4000\nmaxSessionTimeout=40000\n');
});

it('--zookeeper-words adds to the whitelist of a zoo.cfg', async () => {
  const zooCfg = join(temporaryDirectory(onTestFinished, 'lockstep-words-'), 'zoo.cfg');
  writeFileSync(zooCfg, '4lw.commands.whitelist=envi\n');
  const ask = await wordsAt(['--zoo-cfg', zooCfg, '--zookeeper-words', 'stat']);
  expect(await ask('stat')).toContain('Clients:');
  expect(await ask('envi')).toContain('zookeeper.version');
  expect(await ask('ruok')).toContain('not in the whitelist');
});
