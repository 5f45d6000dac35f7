// Java's `startJob` and `startGroup` return at once, so they must decide when the JVM may exit.
// @module-tag release
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { useMember } from '../../../packages/client/test/harness.ts';
import { run } from '../../support/tarballs.ts';
import { TOOLS } from '../../support/tools.ts';
import { testsWithFile } from '../consul/servers.ts';
import { jars, java } from '../drivers/runners.ts';

const member = useMember();
const CLASSES = join(TOOLS, 'lockstep-java-scenarios');

it.runIf(testsWithFile(CLASSES))('keeps the JVM until the close, even if work hangs', async () => {
  const [program, ...flags] = java([jars('lockstep-java'), CLASSES], 'Workers');
  expect(await run(CLASSES, program!, ...flags, member.address)).toBe(
    'virtual: true\nIllegalArgumentException\nclosed\n',
  );
});
