// @module-tag release
// @module-tag manual

// Runs the shell blocks of the migration guide in order, against a real Consul and a member.

import { expect, it, onTestFinished } from 'vitest';
import { MAIN } from '../../support/cluster.ts';
import { readManual } from '../../support/manual.ts';
import { Command } from './command.ts';
import { CONSUL, ConsulCluster, clientEnvironment, RealConsul, testsWithFile } from './servers.ts';

const GUIDE = readManual('docs/guides/from-consul.md');

const withoutTimesAndTokens = (text: string): string =>
  text.replace(/in [\d.]+ s$/gm, 'in TIME').replace(/^true \d+$/gm, 'true TOKEN');

it.runIf(testsWithFile(CONSUL))('the migration guide prints what it shows', async () => {
  const [consul, ours] = await Promise.all([RealConsul.start(), ConsulCluster.start(1)]);
  onTestFinished(async () => void (await Promise.all([consul.stop(), ours.stop()])));
  for (const [key, body] of Object.entries({ 'app/db/host': 'db1.internal', 'app/name': 'shop' })) {
    await fetch(`http://${consul.address}/v1/kv/${key}`, { method: 'PUT', body });
  }
  const [addresses, ...blocks] = [...GUIDE.matchAll(/^ *```sh\n(.*?)^ *```$/gms)].map(
    ([, block]) => block!,
  );
  expect(addresses).toMatch(/^ *old=\S+\n *new=\S+\n$/);
  const script = [
    `lockstep() { "${process.execPath}" "${MAIN}" "$@"; }`,
    `consul() { "${CONSUL}" "$@"; }`,
    `old=${consul.address} new=${ours.address}`,
    ...blocks,
  ].join('\n');
  const env = clientEnvironment(consul.address);
  const printed = await new Command(['sh', '-ec', script], { env }).succeeds();
  const shown = [...script.matchAll(/# → (.*\n)/g)].map(([, line]) => line).join('');
  expect(withoutTimesAndTokens(printed)).toBe(withoutTimesAndTokens(shown));
});
