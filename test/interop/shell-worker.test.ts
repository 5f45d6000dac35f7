// The manual's job worker in Bash and etcdctl.
// @module-tag manual
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, it, onTestFinished } from 'vitest';
import { useMember } from '../../packages/client/test/harness.ts';
import { jobKeys } from '../../packages/client/test/jobs.ts';
import { readManual } from '../support/manual.ts';

const member = useMember();
const [, SCRIPT] = /^```sh\n(.*?)^```$/ms.exec(readManual('docs/reference/workers.md'))!;

function start(script: string) {
  const env = { ...process.env, ETCDCTL_ENDPOINTS: member.address };
  const child = spawn('bash', ['-c', script], { env, detached: true });
  const worker = { output: '', ended: once(child, 'close'), stop: () => void child.kill() };
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (chunk) => {
      worker.output += chunk;
    });
  }
  onTestFinished(worker.stop);
  return worker;
}

it('runs a job, and withdraws its offer when it is stopped', async () => {
  const { history } = jobKeys(member, () => 'report');
  const worker = start(SCRIPT!);
  await expect.poll(async () => (await history()).length).toBeGreaterThan(0);
  const [first] = await history();
  worker.stop();
  await worker.ended;
  expect(first).toMatchObject({ outcome: 'succeeded', owner: 'shell', attempt: 1 });
  expect(worker.output).toContain(`ran for ${first!.due} with token ${first!.token}\n`);
  expect(await member.queue('report.job/instances')).toEqual([]);
});

it('ends with the reason if its offer is wrong', async () => {
  const worker = start(SCRIPT!.replace('"every": 2000', '"every": 2'));
  await worker.ended;
  expect(worker.output).toContain('every must be whole milliseconds');
});
