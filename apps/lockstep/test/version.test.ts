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
  ['0.1.0', 1, '0.1.0'],
  ['0.1.0', 2, '0.2.0'],
  ['0.2.0+dev', 3, '0.3.0'],
  ['0.3.0+dev', 4, '0.4.0'],
  ['0.4.0+dev', 5, '0.5.0'],
  ['0.6.0-dev', 6, '0.6.0'],
  ['0.7.0-dev', 7, '0.7.0'],
  ['0.8.0-dev', 8, '0.8.0'],
  ['0.9.0-dev', 9, '0.9.0'],
  ['0.10.0-dev', 10, '0.10.0'],
  ['0.11.0-dev', 11, '0.11.0-dev'],
])('a member that reports %s at level %i runs %s', (version, featureLevel, release) => {
  expect(releaseOf({ version, featureLevel })).toBe(release);
});
