import { expect, it } from 'vitest';
import { releaseOf, versionAfter } from '../src/version.ts';

it.each([
  [[], '0.5.2'],
  [['patch'], '0.5.3-dev'],
  [['patch', 'minor'], '0.6.0-dev'],
  [['minor', 'major'], '1.0.0-dev'],
])('a build with the changesets %j after 0.5.2 is %s', (bumps, version) => {
  const changes = bumps.map((bump) => `---\n"lockstep": ${bump}\n---\n\nA major fix.\n`);
  expect(versionAfter('0.5.2', changes)).toBe(version);
});

it.each([
  ['0.11.0-dev', '0.11.0'],
  ['0.12.0-dev', '0.12.0-dev'],
])('a member that reports %s runs %s', (version, release) => {
  expect(releaseOf({ version })).toBe(release);
});
