// @module-tag release

// A restore into a new directory leaves the old one where the member's settings point.
import { spawnSync } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { Cluster, MAIN, Member } from '../support/cluster.ts';
import { memberEnvironment } from '../support/processes.ts';
import { until } from '../support/until.ts';

function lockstep(words: readonly string[], env = {}) {
  const { status, stdout, stderr } = spawnSync(process.execPath, [MAIN, ...words], {
    encoding: 'utf8',
    env: { ...memberEnvironment(), ...env },
    timeout: 60_000,
  });
  return { status, stdout, text: stdout + stderr };
}

async function savedMember() {
  const cluster = await Cluster.start(1);
  onTestFinished(() => cluster.stop());
  const old = cluster.members[0]!;
  const at = (name: string) => join(cluster.directory, name);
  const [snapshot, config] = [at('backup.snap'), at('lockstep.yaml')];
  const initial = old.args[old.args.indexOf('--initial-cluster') + 1];
  writeFileSync(config, `name: n1\ndata-dir: ${at('n1')}\ninitial-cluster: ${initial}\n`);
  lockstep(['snapshot', 'save', snapshot, '--admin', `127.0.0.1:${old.ports.admin}`]);
  const restore = (words: string[], env = {}) => {
    const result = lockstep(['snapshot', 'restore', snapshot, ...words], env);
    expect(result.status, result.text).toBe(0);
    return result;
  };
  const args = old.args.slice(1).map((word) => (word === at('n1') ? at('restored') : word));
  const restored = new Member('n1', old.ports, args);
  onTestFinished(() => restored.stop());
  return { old, restored, at, config, restore };
}

async function runOnce(member: Member): Promise<void> {
  member.output = '';
  member.start();
  await until(() => member.healthy(), 60_000);
  await member.stop('SIGTERM');
}

it('says what to change in the file, and refuses the old directory until it is cleared', async () => {
  const { old, at, config, restore } = await savedMember();
  await old.stop('SIGTERM');
  const { text } = restore(['--config', config, '--data-dir', at('restored')]);
  expect(text).toContain(`Set \`data-dir: ${at('restored')}\` in ${config}`);
  const refused = lockstep(old.args);
  expect(refused.text).toContain(`data-dir to ${at('restored')}`);
  expect(refused.status).toBe(3);
  expect(lockstep(['config', '--config', config]).text).toContain('a restore has replaced');
  rmSync(/delete (\S+)/.exec(refused.text)![1]!);
  await runOnce(old);
});

it('lets a member restart after a rehearsal beside it, with a warning', async () => {
  const { old, restored, at, config, restore } = await savedMember();
  const { stdout, text } = restore(['--config', config, '--data-dir', at('restored'), '--json']);
  expect(JSON.parse(stdout)).toMatchObject({ name: 'n1' });
  expect(text).toContain(`data-dir: ${at('restored')}`);
  await old.stop('SIGTERM');
  await runOnce(restored);
  await runOnce(old);
  expect(old.output).toContain(`was restored into ${at('restored')}`);
});

it("follows a variable, and spares another member's directory and a recovered one", async () => {
  const { old, at, config, restore } = await savedMember();
  await old.stop('SIGTERM');
  const check = () => lockstep(['config', '--config', config]).status;
  const n2 = ['--name', 'n2', '--initial-cluster', 'n2=127.0.0.1:1', '--data-dir', at('n2')];
  expect(restore(['--config', config, ...n2]).text).not.toContain('data-dir:');
  expect(check()).toBe(0);
  const words = ['--name', 'n1', '--data-dir', at('restored')];
  const { text } = restore(words, { LOCKSTEP_DATA_DIR: at('n1') });
  expect(text).toContain(`Set LOCKSTEP_DATA_DIR to ${at('restored')}`);
  expect(check()).not.toBe(0);
  expect(lockstep(['recover', '--data-dir', at('n1'), '--yes']).status).toBe(0);
  expect(check()).toBe(0);
});
