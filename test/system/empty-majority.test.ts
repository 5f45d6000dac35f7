// @module-tag release

// Members that restart without their volumes.
import { spawnSync } from 'node:child_process';
import { renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { Cluster, MAIN, type Member } from '../support/cluster.ts';
import { memberEnvironment } from '../support/processes.ts';
import { until } from '../support/until.ts';

const DEFAULTS = { LOCKSTEP_COUNT_FROM_ONE: undefined };

async function start(count: number, flags: string[] = []) {
  const cluster = await Cluster.start(count, flags, { env: () => DEFAULTS });
  onTestFinished(() => cluster.stop());
  const pathOf = ({ name }: Member) => join(cluster.directory, name);
  const stopAll = () => Promise.all(cluster.members.map((member) => member.stop('SIGTERM')));
  async function serve(members: Member[], prepare: (path: string) => void) {
    await Promise.all(members.map((member) => member.stop()));
    for (const member of members) {
      prepare(pathOf(member));
      member.start();
    }
    for (const member of members) await until(() => member.healthy(), 120_000);
  }
  return {
    cluster,
    stopAll,
    unmount: (members: Member[]) => serve(members, (path) => renameSync(path, `${path}-volume`)),
    mount: (members: Member[]) =>
      serve(members, (path) => {
        rmSync(path, { recursive: true });
        renameSync(`${path}-volume`, path);
      }),
  };
}

const post = ({ ports }: Member, path: string, body: object) =>
  fetch(`http://127.0.0.1:${ports.etcd}/v3/${path}`, {
    method: 'POST',
    body: JSON.stringify(body),
  });

async function nextToken(member: Member): Promise<number> {
  const { header } = await (await post(member, 'kv/put', { key: btoa('k') })).json();
  return Number(header.revision);
}

async function firstWatched(member: Member): Promise<number> {
  const { body } = await post(member, 'watch', {
    create_request: { key: btoa('k'), start_revision: 1 },
  });
  let text = '';
  for await (const chunk of body!) {
    text += Buffer.from(chunk);
    if (/mod_revision":"\d+"|canceled/.test(text)) break;
  }
  return Number(/mod_revision":"(\d+)"/.exec(text)?.[1]);
}

function doctor(...members: Member[]) {
  const admin = members.map(({ ports }) => `127.0.0.1:${ports.admin}`).join();
  const { stdout } = spawnSync(process.execPath, [MAIN, 'doctor', '--json', '--admin', admin], {
    env: memberEnvironment(),
    encoding: 'utf8',
  });
  return JSON.parse(stdout).findings;
}

it('a cluster with --count-from-one starts at revision 1', async () => {
  const [member] = (await start(1, ['--count-from-one'])).cluster.members;
  expect(await nextToken(member)).toBe(2);
  expect(await firstWatched(member)).toBe(2);
});

it('the only member repeats no token after it has lost its disk', async () => {
  const { cluster, unmount } = await start(1);
  const [member] = cluster.members;
  const held = await nextToken(member);
  expect(await firstWatched(member)).toBe(held);
  await unmount([member]);
  expect(await nextToken(member)).toBeGreaterThan(held);
  expect(member.output).toContain('its volume is lost or not mounted');
});

it.each([
  ['stayed down', 2],
  ['also ran without its volume', 3],
])('a majority starts empty, and the member with the data %s', async (_, emptied) => {
  const { cluster, stopAll, unmount, mount } = await start(3);
  const [n1, n2, n3] = cluster.members;
  const held = await nextToken(n1);
  await stopAll();
  await unmount(cluster.members.slice(0, emptied));
  const granted = await nextToken(n1);
  expect(granted).toBeGreaterThan(held);

  if (emptied === 2) {
    expect(doctor(n1)).toContainEqual(
      expect.objectContaining({ remedy: expect.stringContaining('n3 may have the only copy') }),
    );
  } else {
    await n3.stop('SIGTERM');
    const path = join(cluster.directory, 'n3');
    rmSync(path, { recursive: true });
    renameSync(`${path}-volume`, path);
  }
  n3.start();
  const said = /n1, n2(, n3)? started on empty data directories.* n3 has the earlier/;
  for (const member of cluster.members) await until(() => said.test(member.output), 60_000);
  for (const asked of [[n1], [n3], cluster.members]) {
    const findings = doctor(...asked);
    expect(findings[0]).toMatchObject({ id: 'started-empty', level: 'error' });
    expect(findings[0].remedy).toContain('Do not replace n3');
    expect(JSON.stringify(findings)).not.toMatch(/replace (it|the member)|member remove/);
  }
  expect(n3.output + n1.output).not.toMatch(/add it again|member remove/);

  await mount([n1, n2]);
  await until(async () => (await nextToken(n1)) > granted, 60_000);
  expect(await firstWatched(n1)).toBe(held);
  await until(() => doctor(n3).length === 0, 60_000);
});
