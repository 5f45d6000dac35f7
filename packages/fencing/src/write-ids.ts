import { randomBytes } from 'node:crypto';

/**
 * An object stores the ids of its latest writes, so that a writer can recognize its own after a
 * lost reply. The content cannot show that: two writers with one token may compute the same object.
 * Each id is a line of 40 spaces and tabs after the JSON text, oldest first. JSON parsers skip
 * whitespace, so other readers of the object see no extra field.
 */
export const WRITE_IDS_KEPT = 32;

export function newWriteId(): string {
  return Array.from(randomBytes(40), (byte) => (byte & 1 ? '\t' : ' ')).join('');
}

export function readWriteIds(body: string): string[] {
  const lines = body.slice(body.trimEnd().length).split(/\r?\n/);
  return lines.filter((line) => /^[ \t]{40}$/.test(line));
}

export function appendWriteIds(json: string, ids: readonly string[]): string {
  return [json, ...ids.slice(-WRITE_IDS_KEPT)].join('\n');
}
