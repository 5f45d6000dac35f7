// Some flags only seed a cluster option. On etcd they apply at every start, so an operator who
// changes one expects an effect.
import { autoCompactionPeriod, autoCompactionRevisions } from '@lockstep/adapter-etcd';
import type { Alarm } from '@lockstep/admin/api';
import { type OptionSetting, QUOTA_OPTION } from '@lockstep/state-machine';
import type { Seeds } from '../settings/option-seeds.ts';

/** The setting that seeds each option. */
const SEEDED_BY: Readonly<Record<string, string>> = {
  [QUOTA_OPTION.name]: '--quota-backend-bytes',
  [autoCompactionPeriod.name]: '--auto-compaction-retention',
  [autoCompactionRevisions.name]: '--auto-compaction-retention',
  'zookeeper-enforce-quota': 'enforceQuota in zoo.cfg',
};

/**
 * A check for seeds that differ from the cluster's options. Run it once the member has caught up.
 * A later change of the option is newer than the flag, and so raises no alarm.
 */
export function ignoredFlagCheck(
  member: string,
  seeds: Seeds,
  options: () => readonly OptionSetting[],
): () => Alarm[] {
  // Compaction by count also means none by age.
  const byCount = seeds.has(autoCompactionRevisions.name);
  const targets: Seeds = new Map([
    ...(byCount ? [[autoCompactionPeriod.name, 0] as const] : []),
    ...seeds,
  ]);
  if (targets.size === 0) return () => [];
  const first = new Map<string, OptionSetting['value']>();
  const isIgnored = ({ option: { name }, value, isSet }: OptionSetting): boolean => {
    if (!targets.has(name) || !isSet) return false;
    if (!first.has(name)) first.set(name, value);
    return value !== targets.get(name) && value === first.get(name);
  };
  // The values at the start must be recorded before the first check, which comes later.
  options().forEach(isIgnored);
  return () => {
    const ignored = options().filter(isIgnored);
    if (ignored.length === 0) return [];
    // The first command alone must not turn compaction off.
    ignored.sort((a, b) => +!targets.get(a.option.name) - +!targets.get(b.option.name));
    const reason = ignored
      .map(
        ({ option: { name }, value }) =>
          `${SEEDED_BY[name]} has no effect on ${member}: ` +
          `the cluster option ${name} is already ${value}.`,
      )
      .join(' ');
    const commands = ignored.map(
      ({ option: { name } }) => `lockstep option ${name} ${targets.get(name)}`,
    );
    const quoted = commands.map((one) => `\`${one}\``).join(' and ');
    const remedy = `To apply the setting, run ${quoted}. Otherwise remove it.`;
    return [
      { id: 'flag-ignored', level: 'warning', member, reason, remedy, command: commands[0]! },
    ];
  };
}
