// @module-tag search

import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { OpCode } from '../../../packages/adapter-zookeeper/src/wire/opcodes.ts';
import { body } from '../../../packages/adapter-zookeeper/test/frames.ts';
import { connectTo } from '../../../packages/adapter-zookeeper/test/tree-dump.ts';
import { MAIN } from '../../support/cluster.ts';
import { startRestored } from '../../support/restore.ts';
import { isLong } from '../../support/rounds.ts';
import { runProgram } from './program.ts';
import { hasZooKeeper, RealZooKeeper } from './real-zookeeper.ts';

const NAMES = ['/größe', '/€', '/замок', '/日本'];
const OWNER = 'zoë:pä';
const status = (...words: string[]) =>
  runProgram(process.execPath, [MAIN, 'snapshot', 'status', ...words]);

/** The data of a stopped server whose nodes only `OWNER` may read. */
async function dataIn(charset: string): Promise<string> {
  const jvmOptions = ['-XX:TieredStopAtLevel=1', `-Dfile.encoding=${charset}`];
  const real = await RealZooKeeper.start('3.9', '128m', { jvmOptions });
  onTestFinished(() => real.stop());
  const { create, close } = await connectTo(real.address, OWNER);
  for (const name of NAMES) await create(name, 'ä', 0, [{ perms: 31, scheme: 'auth', id: '' }]);
  await close();
  await real.halt();
  return join(real.directory, 'data');
}

describe.runIf(isLong && (hasZooKeeper['3.9'] || process.env.CI))("a JVM's default charset", () => {
  it.each(['US-ASCII', 'ISO-8859-1'])(
    '%s: names and digest logins survive a restore',
    async (charset) => {
      const cluster = await startRestored(1, await dataIn(charset), '--skip-hash-check');
      onTestFinished(() => cluster.stop());
      const errorsOf = async (login: string): Promise<number[]> => {
        const { client, close } = await connectTo(
          `127.0.0.1:${cluster.members[0]!.ports.zookeeper}`,
          login,
        );
        const errors: number[] = [];
        for (const name of NAMES)
          errors.push((await client.ask(OpCode.GetData, body.read(name))).reply.error);
        await close();
        return errors;
      };
      expect(await errorsOf(OWNER)).toEqual([0, 0, 0, 0]);
      expect(await errorsOf('zoë:pa')).toEqual([-102, -102, -102, -102]);
    },
  );

  it('UTF-8: the digest is verified', async () => {
    const { output, errors } = await status(await dataIn('UTF-8'));
    expect(output, errors).toContain("matches ZooKeeper's own digest");
  });

  it('other than UTF-8 is named as a possible cause, with a remedy that works', async () => {
    const data = await dataIn('windows-1252');
    expect((await status(data)).errors).toMatch(/charset.*--skip-hash-check/);
    expect(await status(data, '--skip-hash-check')).toMatchObject({ code: 0, errors: '' });
  });
});
