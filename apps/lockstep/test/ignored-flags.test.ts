import type { OptionSetting } from '@lockstep/state-machine';
import { expect, it } from 'vitest';
import { ignoredFlagCheck } from '../src/member/ignored-flags.ts';
import { optionSeeds } from '../src/settings/option-seeds.ts';
import { resolveSettings } from '../src/settings/settings.ts';

const [QUOTA, PERIOD] = ['quota-backend-bytes', 'etcd-auto-compaction-period'];
const REVISIONS = 'etcd-auto-compaction-revisions';

const checkOf = (flags: Record<string, string>, set: Record<string, number>) =>
  ignoredFlagCheck('n1', optionSeeds(resolveSettings(flags, {}, {})), () =>
    [QUOTA, PERIOD, REVISIONS].map(
      (name) => ({ option: { name }, value: set[name] ?? 0, isSet: name in set }) as OptionSetting,
    ),
  );

it('a flag raises no alarm before it seeds its option, or when the option changes later', () => {
  const set: Record<string, number> = {};
  const check = checkOf({ [QUOTA]: '100' }, set);
  expect(check()).toEqual([]);
  for (set[QUOTA] of [100, 200]) expect(check()).toEqual([]);
});

it('a change from compaction by age to compaction by count names both options', () => {
  const flags = { 'auto-compaction-mode': 'revision', 'auto-compaction-retention': '1000' };
  expect(checkOf(flags, { [PERIOD]: 3_600_000, [REVISIONS]: 0 })()).toMatchObject([
    {
      reason: expect.stringContaining('--auto-compaction-retention has no effect on n1'),
      remedy: expect.stringContaining(
        `\`lockstep option ${REVISIONS} 1000\` and \`lockstep option ${PERIOD} 0\``,
      ),
    },
  ]);
});
