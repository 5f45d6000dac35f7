// @module-tag search

// Kubernetes' own tests of its storage layer, at a follower. kubernetes-storage/ lists them.
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { describe, it } from 'vitest';
import { Cluster } from '../../support/cluster.ts';
import { isLong } from '../../support/rounds.ts';
import { TOOLS } from '../../support/tools.ts';

const PROGRAM = join(TOOLS, 'kubernetes-storage');
const WITHIN_MS = 600_000;

describe.runIf(isLong)('the storage tests of k8s.io/apiserver', () => {
  it.concurrent.for([true, false])(
    'pass at a follower, with RangeStream: %s',
    { timeout: 2 * WITHIN_MS },
    async (streams, { expect, onTestFinished }) => {
      // Kubernetes also runs these tests with this interval.
      const cluster = await Cluster.start(3, ['--watch-progress-notify-interval', '1s']);
      onTestFinished(() => cluster.stop());
      const { ports } = await cluster.follower();
      const flags = [`-endpoint=127.0.0.1:${ports.etcd}`, `-range-stream=${streams}`];
      const output = await new Promise<string>((resolve) => {
        execFile(PROGRAM, flags, { timeout: WITHIN_MS }, (error, stdout) =>
          resolve(stdout + (error?.message ?? '')),
        );
      });
      expect(output).toBe('PASS\n');
    },
  );
});
