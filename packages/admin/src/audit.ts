import type { IncomingMessage } from 'node:http';
import type { AdministrativeAct, Audit } from '@lockstep/listener';
import { printable } from '@lockstep/model';
import { callerOf } from './guard.ts';

export type { AdministrativeAct, Audit };

/** Records an act of the caller of one request. */
export type RecordAct = (act: Omit<AdministrativeAct, 'caller'>) => void;

const TEXT_LENGTH_MAX = 500;

/** Resolves the caller now, because the connection may be gone when the change is applied. */
export function auditOf(request: IncomingMessage, audit: Audit | undefined): RecordAct {
  const caller = callerOf(request);
  return (act) => audit?.({ ...act, caller });
}

export const reasonOf = (given: unknown): string | undefined =>
  typeof given === 'string' && given !== '' ? given : undefined;

/** One line of the log. Clients' text is quoted and cut, so it cannot pose as another field. */
export function describeAct(act: AdministrativeAct): string {
  const { action, subject, caller, reason, outcome } = act;
  const what = subject === '' ? action : `${action} ${quoted(subject)}`;
  const doubt = outcome === undefined ? '' : ' (outcome unknown)';
  const why = reason === undefined ? 'no reason given' : `reason: ${quoted(reason)}`;
  return printable(`Audit: ${what}${doubt} by ${caller}; ${why}`);
}

const quoted = (text: string): string =>
  JSON.stringify(text.length > TEXT_LENGTH_MAX ? `${text.slice(0, TEXT_LENGTH_MAX)}…` : text);
