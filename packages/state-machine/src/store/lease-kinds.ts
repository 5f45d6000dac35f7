import { invariant, LeaseKind } from '@lockstep/model';
import type { Extension, LeaseKindRules } from '../contract.ts';

/** The built-in adapters' kinds keep their rules in a member that lacks those adapters. */
const UNDECLARED: readonly LeaseKindRules[] = [
  { kind: 2, graceAfterElection: true, endsWithIncarnation: false },
  { kind: 3, graceAfterElection: true, endsWithIncarnation: false },
  { kind: 4, graceAfterElection: false, endsWithIncarnation: true },
];

/** The lease kinds of all extensions, by rule. Ascending, so that every member applies alike. */
export interface LeaseKinds {
  readonly withGrace: readonly LeaseKind[];
  readonly endingWithIncarnation: readonly LeaseKind[];
}

export function leaseKindsOf(extensions: readonly Extension[]): LeaseKinds {
  const declared = new Map<LeaseKind, LeaseKindRules>();
  for (const rules of extensions.flatMap(({ leaseKinds }) => leaseKinds ?? [])) {
    const { kind } = rules;
    const isInRange = Number.isInteger(kind) && kind > LeaseKind.Member && kind <= 255;
    invariant(isInRange, `lease kind ${kind} is out of range`);
    invariant(!declared.has(kind), `lease kind ${kind} is defined twice`);
    declared.set(kind, rules);
  }
  const all = [...declared.values(), ...UNDECLARED.filter(({ kind }) => !declared.has(kind))];
  all.sort((a, b) => a.kind - b.kind);
  return {
    withGrace: all.filter((rules) => rules.graceAfterElection).map(({ kind }) => kind),
    endingWithIncarnation: all.filter((rules) => rules.endsWithIncarnation).map(({ kind }) => kind),
  };
}
