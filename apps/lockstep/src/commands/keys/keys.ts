// `get`, `put` and `del` for the keys of any protocol, through the admin port.

import { isUtf8 } from 'node:buffer';
import { buffer } from 'node:stream/consumers';
import type { Bytes, KeyChangeReply, KeyList, KeyRecord } from '@lockstep/admin/api';
import { LockstepError, printable } from '@lockstep/model';
import { shownName } from '@lockstep/model/names';
import { askAny, pathWith, sendAny } from '../../client/admin-client.ts';
import { printJson, printResult } from '../../client/output.ts';
import { printTable } from '../../client/table.ts';
import { formatLeft } from '../locks/locks.ts';

export interface KeyOptions {
  readonly admin: readonly string[];
  /** Defaults to the member's first protocol. */
  readonly protocol?: string;
  readonly json?: true;
}

export interface ChangeOptions extends KeyOptions {
  readonly ifRevision?: number;
  readonly reason?: string;
}

/** A pipe or file gets exactly the bytes of the value. A terminal gets them as text. */
export async function printKey(
  key: string,
  options: KeyOptions & { readonly rev?: number },
): Promise<void> {
  const { admin, protocol, json, rev: revision } = options;
  const record = await askAny<KeyRecord>(admin, pathWith('/api/key', { protocol, key, revision }));
  const { value } = record;
  if (json) printJson(record);
  else if (process.stdout.isTTY) console.log(textOf(value).split('\n').map(printable).join('\n'));
  else {
    process.stdout.on('error', () => process.exit(1));
    process.stdout.write('text' in value ? value.text : Buffer.from(value.base64, 'base64'));
  }
}

const PAGE_KEYS = 1000;
/** The table truncates values. `get KEY` and `-o json` print them in full. */
const VALUE_SHOWN_MAX = 80;

/** Prints the keys with a prefix. Each page is read at its own revision. */
export async function printKeys(
  prefix: string,
  options: KeyOptions & { readonly limit?: number },
): Promise<void> {
  const { admin, protocol, json, limit: most = Number.POSITIVE_INFINITY } = options;
  const keys: KeyRecord[] = [];
  let after: string | undefined;
  do {
    const limit = Math.min(PAGE_KEYS, most - keys.length);
    const page = await askAny<KeyList>(
      admin,
      pathWith('/api/keys', { protocol, prefix, flat: 1, after, limit }),
    );
    for (const { key, record } of page.entries) {
      if (record !== undefined) keys.push(record);
      else console.error(printable(`lockstep: an ACL hides '${shownName(key)}' and its children`));
    }
    after = page.next;
  } while (after !== undefined && keys.length < most);
  if (json) printJson({ keys, more: after !== undefined });
  else if (keys.length === 0) console.log(printable(`no key begins with '${prefix}'`));
  else {
    printTable(['key', 'value', 'revision', 'lease left'], keys.map(keyRow));
    if (after !== undefined) console.log('there are more keys; raise --limit');
  }
}

function keyRow({ key, value, modRevision, leaseMsLeft }: KeyRecord): string[] {
  const text = textOf(value);
  const shown = text.length > VALUE_SHOWN_MAX ? `${text.slice(0, VALUE_SHOWN_MAX)}…` : text;
  return [shownName(key), shown, String(modRevision), formatLeft(leaseMsLeft)];
}

export const textOf = (value: Bytes): string =>
  'text' in value ? value.text : `base64:${value.base64}`;

/** Without `text`, the value is read from standard input. */
export async function putKey(
  key: string,
  text: string | undefined,
  options: ChangeOptions,
): Promise<void> {
  const value = text === undefined ? await readValue() : { text };
  const reply = await change(key, { action: 'put', value }, options);
  printResult(options.json, reply, `stored '${shownName(key)}' at revision ${reply.revision}`);
}

async function readValue(): Promise<Bytes> {
  if (process.stdin.isTTY) {
    const why = 'give the value after the key, or on standard input';
    throw new LockstepError('INVALID_OPTION', 'put', 'a key without a value', why);
  }
  const bytes = await buffer(process.stdin);
  if (bytes.length === 0) {
    const why = "nothing was changed. To store an empty value, give '' after the key";
    throw new LockstepError('INVALID_OPTION', 'put', 'empty standard input', why);
  }
  return isUtf8(bytes) ? { text: bytes.toString() } : { base64: bytes.toString('base64') };
}

export async function deleteKey(key: string, options: ChangeOptions): Promise<void> {
  const reply = await change(key, { action: 'delete' }, options);
  const line = reply.changed
    ? `deleted '${shownName(key)}' at revision ${reply.revision}`
    : `'${shownName(key)}' does not exist`;
  printResult(options.json, reply, line);
}

async function change(
  key: string,
  action: object,
  { admin, protocol, ifRevision, reason }: ChangeOptions,
): Promise<KeyChangeReply> {
  const reply = await sendAny<KeyChangeReply>(admin, '/api/key', {
    ...action,
    protocol,
    key,
    ifRevision,
    reason,
  });
  if (reply.reasonDropped)
    console.error('lockstep: the reason was not kept; ask an administrator to track this prefix');
  return reply;
}
