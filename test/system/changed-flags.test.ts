// @module-tag release

// Restarts of one member with the flags that an operator or a playbook has changed.
import { spawnSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { Cluster, MAIN, Member } from '../support/cluster.ts';
import { until } from '../support/until.ts';

const PATIENT = { timeout: 120_000 };

let cluster: Cluster;
let first: Member;
beforeAll(async () => {
  cluster = await Cluster.start(1, ['--quota-backend-bytes', '64MiB']);
  first = cluster.members[0]!;
  const quota = () => lockstep('option', 'quota-backend-bytes');
  await until(() => quota() === `${64 * 2 ** 20}\n`, PATIENT.timeout);
  await first.stop('SIGTERM');
});
afterAll(() => cluster?.stop());

function lockstep(...words: string[]): string {
  const line = [MAIN, ...words, '--admin', `127.0.0.1:${first.ports.admin}`];
  return spawnSync(process.execPath, line, { encoding: 'utf8' }).stdout;
}

function restart(flags: readonly string[], environment: NodeJS.ProcessEnv = {}): Member {
  const member = new Member('n1', first.ports, [...first.args.slice(1), ...flags], environment);
  onTestFinished(() => member.stop());
  member.start();
  return member;
}

const listWith = (others: string): string[] => [
  '--initial-cluster',
  `n1=127.0.0.1:${first.peerPort},${others}`,
];

it('serves with a longer list and a higher quota, reports both, and notifies systemd', async () => {
  const notify = join(cluster.directory, 'systemd-notify');
  writeFileSync(notify, '#!/bin/sh\n[ "$1 $NOTIFY_SOCKET" = "--ready unit" ]\n', { mode: 0o755 });
  const member = restart([...listWith('n2=127.0.0.1:1'), '--quota-backend-bytes', '128MiB'], {
    NOTIFY_SOCKET: 'unit',
    PATH: `${cluster.directory}:${process.env.PATH}`,
  });
  const command = `lockstep option quota-backend-bytes ${128 * 2 ** 20}`;
  await expect.poll(() => member.output, PATIENT).toContain(command);
  expect(member.output).toMatch(/ warn .*lists n2=127.0.0.1:1, which this cluster lacks/);
  await expect.poll(() => member.output).toContain('Sent READY=1');
  expect(lockstep('doctor')).toContain('--quota-backend-bytes has no effect on n1');

  lockstep(...command.split(' ').slice(1));
  await expect.poll(() => member.output).toContain('Alarm flag-ignored for n1 is cleared');
});

it('says that the backup has stopped, until the advised command ends it', async () => {
  const archive = join(cluster.directory, 'archive');
  mkdirSync(archive);
  const former = restart(['--backup-to', archive]);
  await expect.poll(() => former.output, PATIENT).toContain(' is ready');
  await expect.poll(() => lockstep('option', 'backup-expected'), PATIENT).toBe('true\n');
  await former.stop();

  const member = restart([]);
  await expect.poll(() => member.output, PATIENT).toContain('n1 runs no backup');
  const [, advice] = /\[backup-stopped\].*?`lockstep (.*?)`/s.exec(lockstep('doctor'))!;
  lockstep(...advice!.split(' '));
  await expect.poll(() => member.output, PATIENT).toContain('backup-stopped for n1 is cleared');
});

it('stops if the other members of its list could form a second cluster', async () => {
  const member = restart(listWith('n2=127.0.0.1:1,n3=127.0.0.1:2'));
  await expect.poll(() => member.exitCode, PATIENT).toBe(2);
  expect(member.output).toContain('They could form a second cluster');
  expect(member.output).not.toContain(' is ready');
});
