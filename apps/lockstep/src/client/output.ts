import { printable } from '@lockstep/model';

/** Prints one line of JSON that is safe in a terminal and parses to the same value. */
export function printJson(value: unknown): void {
  console.log(printable(JSON.stringify(value)));
}

/** A copy of a member's JSON answer with every string escaped for a terminal. */
export function forTerminal<T>(answer: T): T {
  const escaped = (_: string, value: unknown): unknown =>
    typeof value === 'string' ? printable(value) : value;
  return JSON.parse(JSON.stringify(answer), escaped) as T;
}
