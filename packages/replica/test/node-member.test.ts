import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { freePorts } from '../../../test/support/ports.ts';
import { openNodeMember } from '../src/node/index.ts';

it('stops a member that has lost its directory, and says why on both sides', async () => {
  const root = mkdtempSync(join(tmpdir(), 'lockstep-node-member-'));
  const peers = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const said: string[] = [];
  const open = (member: number) =>
    openNodeMember({
      cluster: 'test',
      member,
      peers,
      directory: join(root, `${member}`),
      extensions: [],
      log: (text) => said.push(`${member}: ${text}`),
      onFatal: (error) => said.push(`${member} stopped: ${error.message}`),
    });
  const members = await Promise.all([1, 2].map(open));
  onTestFinished(async () => {
    await Promise.all(members.map((member) => member.close()));
    rmSync(root, { recursive: true });
  });
  const poll = (read: () => unknown) => expect.poll(read, { timeout: 50_000 });
  const bound = () => members[0].replica.state.members().filter((one) => one.dataDirectory);
  await poll(bound).toHaveLength(2);

  await members[1].close();
  rmSync(join(root, '2'), { recursive: true });
  members[1] = await open(2);
  await poll(() => said.filter((line) => line.includes('stopped: '))).toEqual([
    '2 stopped: this member has run with another data directory and could vote twice',
  ]);
  expect(said.join('\n')).toMatch(/^1: .*member 2 is bound to another data directory/m);
}, 120_000);
