import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../../../test/support/directories.ts';
import { operatedMember } from './operated-member.ts';

it("a snapshot's summary counts keys, and not scripts or sessions", async () => {
  const directory = temporaryDirectory(onTestFinished, 'lockstep-snapshot-');
  const member = await operatedMember();
  await member.redis('HSET', 'report', 'a', 1, 'b', 2);
  await member.redis('SCRIPT', 'LOAD', 'return 1');
  await member.contenders.consul();
  const { keys } = await member.json('snapshot', 'save', join(directory, 'snapshot'));
  expect(keys).toMatchObject({ redis: await member.redis('DBSIZE'), consul: 1 });
});
