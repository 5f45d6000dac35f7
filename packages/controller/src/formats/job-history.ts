// A job's last attempts. Ten share a key, so that few keys are kept and little is rewritten.
import type { Keys, Stored, Write } from '../store.ts';
import { countOf, FORMAT, isFields, listOf, parseMarked, textOf, update } from './json.ts';
import { type Folder, PART } from './keys.ts';

const ATTEMPTS_PER_KEY = 10;
export const ATTEMPTS_KEPT = 100;
const OUTCOMES = ['succeeded', 'failed', 'stopped', 'lost', 'cancelled'] as const;

export interface Attempt {
  readonly due: number;
  readonly attempt: number;
  readonly outcome: (typeof OUTCOMES)[number];
  readonly owner: string;
  readonly token: number;
  readonly startedAt: number;
  readonly endedAt: number;
  readonly error?: string | undefined;
  readonly exitCode?: number | undefined;
  readonly output?: string | undefined;
  readonly isManual?: true | undefined;
}

function attemptOf(fields: unknown): Attempt[] {
  const outcome = isFields(fields) && OUTCOMES.find((one) => one === fields.outcome);
  if (!outcome) return [];
  const count = (name: string): number => countOf(fields[name]) ?? 0;
  return [
    {
      due: count('due'),
      attempt: count('attempt'),
      outcome,
      owner: textOf(fields.owner) ?? '',
      token: count('token'),
      startedAt: count('startedAt'),
      endedAt: count('endedAt'),
      error: textOf(fields.error),
      exitCode: countOf(fields.exitCode),
      output: textOf(fields.output, 4096),
      isManual: fields.isManual === true || undefined,
    },
  ];
}

const attemptsIn = (stored: Stored | undefined): Attempt[] =>
  listOf(parseMarked(stored)?.attempts).flatMap(attemptOf);

const pagesOf = (keys: Keys, folder: Folder): Stored[] =>
  keys.under(folder + PART.history, 2 * ATTEMPTS_KEPT).filter(({ key }) => /\/\d{12}$/.test(key));

/** The newest `count` attempts that have ended, the oldest first. */
export function historyOf(keys: Keys, folder: Folder, count: number = ATTEMPTS_KEPT): Attempt[] {
  const pages = pagesOf(keys, folder).slice(-1 - Math.ceil(count / ATTEMPTS_PER_KEY));
  return pages.flatMap(attemptsIn).slice(-count);
}

const deleted = (pages: readonly Stored[]): Write[] =>
  pages.filter(parseMarked).map(({ key }) => ({ key, text: undefined }));

export const deleteHistory = (keys: Keys, folder: Folder): Write[] =>
  deleted(pagesOf(keys, folder));

/** An attempt that was taken for lost may yet report its end, which then replaces that entry. */
export function addToHistory(keys: Keys, folder: Folder, added: Attempt): Write[] {
  const pages = pagesOf(keys, folder);
  const page = pages.at(-1);
  const others = attemptsIn(page).filter(
    ({ due, attempt, token }) =>
      due !== added.due || attempt !== added.attempt || token !== added.token,
  );
  if (page && others.length > 0 && others.length < ATTEMPTS_PER_KEY) {
    return update(page.key, page, { format: FORMAT, attempts: [...others, added] });
  }
  const isReplaced = page !== undefined && others.length === 0 && parseMarked(page) !== undefined;
  const number = page ? Number(page.key.slice(-12)) + Number(!isReplaced) : 0;
  const key = folder + PART.history + String(number).padStart(12, '0');
  return [
    ...deleted(pages.slice(0, -ATTEMPTS_KEPT / ATTEMPTS_PER_KEY - Number(isReplaced))),
    ...update(key, undefined, { format: FORMAT, attempts: [added] }),
  ];
}
