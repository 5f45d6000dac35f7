import type { RollbackPlan } from '@lockstep/admin/api';
import { printable } from '@lockstep/model';
import { askAny, pathWith, sendAny } from '../../../client/admin-client.ts';
import { printJson, printResult } from '../../../client/output.ts';
import { suggested } from '../../../client/suggested-command.ts';
import { confirm } from './confirm.ts';
import { printDifference } from './difference.ts';
import { type ScopeFlags, scopeOf, scopeWords, warn } from './scope.ts';

/** The member searches before it answers. */
const PLAN_MS_MAX = 20_000;

export interface RollbackFlags extends ScopeFlags {
  readonly dryRun?: true;
  readonly partial?: true;
  readonly yes?: true;
  readonly reason?: string;
}

type Target = { readonly toRevision: number } | { readonly toTime: number };

const BLOCKED = 'a lease, a lock or a child blocks it';

/** Succeeds if the keys are as they were, so that a script can repeat a rollback. */
function reportNoSteps(
  name: string,
  target: Target,
  flags: RollbackFlags,
  plan: RollbackPlan,
): void {
  const { unmatched, changedFolder: folder } = plan;
  const to = 'toRevision' in target ? target.toRevision : new Date(target.toTime).toISOString();
  const command = folder && suggested(`lockstep rollback --to ${to} ${scopeWords(folder, flags)}`);
  const advice = command ? ` To roll back the keys below it: ${command}` : '';
  if (unmatched) {
    if (flags.json && flags.dryRun) printJson(plan);
    const why = folder
      ? 'is a folder'
      : 'matches no key, present or recorded. Check the name and --protocol';
    throw new Error(printable(`nothing was changed: '${name}' ${why}.${advice}`));
  }
  printResult(flags.json, plan, `Nothing to roll back.${advice}`);
}

export async function rollBack(name: string, target: Target, flags: RollbackFlags): Promise<void> {
  const { admin, json, reason } = flags;
  const scope = scopeOf(name, flags);
  const plan = await askAny<RollbackPlan>(
    admin,
    pathWith('/api/rollback', { ...scope, ...target }),
    PLAN_MS_MAX,
  );
  const { steps, leftAlone, unrestored = [], id: ifPlan } = plan;
  const reasons = new Map(plan.obstacles?.map(({ key, reason }) => [key, reason]));
  const why = (key: string): string => reasons.get(key) ?? BLOCKED;
  warn(plan);
  if (!json) {
    steps.forEach(printDifference);
    for (const key of leftAlone)
      console.log(printable(`  ${key} is left alone, because ${why(key)}`));
  }
  const stuck = scope.key ? leftAlone : unrestored;
  if (stuck.length > 0 && (steps.length === 0 || !flags.partial)) {
    if (json && flags.dryRun) printJson(plan);
    const rest = steps.length > 0 ? ', or add --partial for the other keys' : '';
    const cause = printable(`'${stuck[0]}' cannot be rolled back, because ${why(stuck[0]!)}`);
    throw new Error(
      `nothing was changed: ${cause}; remove the cause or write the key yourself${rest}`,
    );
  }
  if (steps.length === 0) return reportNoSteps(name, target, flags, plan);
  if (flags.dryRun) return json ? printJson(plan) : undefined;
  if (!flags.yes) await confirm(`Roll back ${keys(steps)}?`, 'roll back', json);
  const body = { ...scope, ...target, ifPlan, partial: flags.partial, reason };
  const done = await sendAny<RollbackPlan>(admin, '/api/rollback', body);
  printResult(json, done, `Rolled back ${keys(steps)} at revision ${done.revision}.`);
  if (stuck.length > 0) throw new Error(`${keys(stuck)} could not be rolled back`);
}

const keys = ({ length }: readonly unknown[]): string => `${length} key${length === 1 ? '' : 's'}`;
