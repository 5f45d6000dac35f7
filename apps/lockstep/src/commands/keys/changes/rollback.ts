import type { RollbackPlan } from '@lockstep/admin/api';
import { printable } from '@lockstep/model';
import { askAny, pathWith, sendAny } from '../../../client/admin-client.ts';
import { printJson, printResult } from '../../../client/output.ts';
import { confirm } from './confirm.ts';
import { printDifference } from './difference.ts';
import { PREFIX_HINT, type ScopeFlags, scopeOf, warn } from './scope.ts';

/** The member searches before it answers. */
const PLAN_MS_MAX = 20_000;

export interface RollbackFlags extends ScopeFlags {
  readonly dryRun?: true;
  readonly partial?: true;
  readonly yes?: true;
  readonly reason?: string;
}

export async function rollBack(
  name: string,
  target: { readonly toRevision: number } | { readonly toTime: number },
  flags: RollbackFlags,
): Promise<void> {
  const { admin, json, reason } = flags;
  const scope = scopeOf(name, flags);
  const plan = await askAny<RollbackPlan>(
    admin,
    pathWith('/api/rollback', { ...scope, ...target }),
    PLAN_MS_MAX,
  );
  const { steps, leftAlone, unrestored = [], id: ifPlan } = plan;
  warn(plan);
  if (!json) {
    steps.forEach(printDifference);
    for (const key of leftAlone)
      console.log(printable(`  ${key} is left alone, because of a lease, a lock or a child`));
  }
  const stuck = scope.key ? leftAlone : unrestored;
  if (stuck.length > 0 && (steps.length === 0 || !flags.partial)) {
    if (json && flags.dryRun) printJson(plan);
    const rest = steps.length > 0 ? ', or add --partial for the other keys' : '';
    throw new Error(
      `nothing was changed: '${printable(stuck[0]!)}' cannot be rolled back; ` +
        `remove the lease, lock or child, or write the key yourself${rest}`,
    );
  }
  if (steps.length === 0) {
    const hint = scope.key ? ` Check the name. ${PREFIX_HINT}` : '';
    return printResult(json, plan, `Nothing to roll back.${hint}`);
  }
  if (flags.dryRun) return json ? printJson(plan) : undefined;
  if (!flags.yes) await confirm(`Roll back ${keys(steps)}?`, 'roll back', json);
  const body = { ...scope, ...target, ifPlan, partial: flags.partial, reason };
  const done = await sendAny<RollbackPlan>(admin, '/api/rollback', body);
  printResult(json, done, `Rolled back ${keys(steps)} at revision ${done.revision}.`);
  if (stuck.length > 0) throw new Error(`${keys(stuck)} could not be rolled back`);
}

const keys = ({ length }: readonly unknown[]): string => `${length} key${length === 1 ? '' : 's'}`;
