import { setTimeout as sleep } from 'node:timers/promises';
import { checkToken, parseToken, type TokenHolder, type TokenLike } from './token.ts';
import { appendWriteIds, newWriteId, readWriteIds, WRITE_IDS_KEPT } from './write-ids.ts';

/** The object store operations that fencing needs: reads and conditional writes. */
export interface ObjectStoreClient {
  /** Undefined when there is no such object. */
  get(key: string): Promise<{ readonly body: string; readonly etag: string } | undefined>;
  /**
   * Writes if the object still has `etag` (`If-Match`), or does not exist if `etag` is undefined
   * (`If-None-Match: *`). Returns false if that condition failed.
   */
  put(key: string, body: string, etag: string | undefined): Promise<boolean>;
}

/** A change may or may not have been stored. Repeating it could apply it twice. */
export class UnknownOutcomeError extends Error {
  override readonly name = 'UnknownOutcomeError';
  readonly code = 'UNKNOWN_OUTCOME';

  constructor(key: string, options?: ErrorOptions) {
    super(
      `The change to '${key}' may have been stored. Repeat it only if it is safe to run twice`,
      options,
    );
  }
}

interface Version {
  readonly body: string;
  readonly etag: string;
  readonly content: object;
  readonly token: number;
  readonly writeIds: readonly string[];
}

/** Delays before an unchanged object is written again: another write may be in progress. */
const BACKOFF_MS = [10, 30, 100, 300, 1000];

/**
 * Updates a stored JSON object once, unless a higher token has written it. The token is a field of
 * the object, so the conditional write covers it. `change` runs again after a conflict.
 */
export async function updateObject<Content extends object>(
  client: ObjectStoreClient,
  key: string,
  tokenLike: TokenLike | TokenHolder,
  change: (current: Content | undefined) => Content | Promise<Content>,
): Promise<void> {
  const token = parseToken(tokenLike);
  const id = newWriteId();
  let base = await read(client, key);
  for (let refusals = 0; ;) {
    checkToken(key, token, base?.token ?? 0);
    const json = serialize(key, await change(base?.content as Content | undefined), token);
    const body = appendWriteIds(json, [...(base?.writeIds ?? []), id]);
    try {
      if (await client.put(key, body, base?.etag)) return;
    } catch (error) {
      if ((await read(client, key).catch(() => undefined))?.writeIds.includes(id)) return;
      throw error;
    }
    // If the store's client retried after a lost reply, the conflict may be with this very write.
    const current = await read(client, key).catch((cause: unknown) => {
      throw new UnknownOutcomeError(key, { cause });
    });
    if (current?.writeIds.includes(id)) return;
    if (current?.body === base?.body) {
      await backOff(key, current, refusals++);
    } else {
      refusals = 0;
      if (current?.token === token && !showsAllWritesSince(base, current)) {
        throw new UnknownOutcomeError(key);
      }
    }
    base = current;
  }
}

/** False if ids were dropped, by too many later writes or by a writer that does not keep them. */
function showsAllWritesSince(base: Version | undefined, { writeIds }: Version): boolean {
  const last = base?.writeIds.at(-1);
  if (last !== undefined) return writeIds.includes(last);
  return writeIds.length > 0 && writeIds.length < WRITE_IDS_KEPT;
}

async function backOff(key: string, current: Version | undefined, refusals: number): Promise<void> {
  if (current?.etag.startsWith('W/')) {
    throw new Error(
      `Object '${key}' has a weak ETag, which If-Match never accepts. Read it without ` +
        'compression, and not through a CDN',
    );
  }
  const waitMs = BACKOFF_MS[refusals];
  if (waitMs === undefined) {
    throw new Error(
      `The store refuses every write to '${key}' although the object has not changed. Check that ` +
        '`get` is not cached and that `put` sends the ETag as it was read',
    );
  }
  await sleep(waitMs);
}

async function read(client: ObjectStoreClient, key: string): Promise<Version | undefined> {
  const stored = await client.get(key);
  if (stored === undefined) return undefined;
  const { body, etag } = stored;
  if (!etag) throw new TypeError(`Object '${key}' was read with no ETag. Return it from \`get\``);
  try {
    // Also accepts a Buffer, as JSON.parse does.
    const text = String(body);
    const parsed: unknown = JSON.parse(text.replace(/^\uFEFF/, ''));
    if (!isRecord(parsed)) throw new TypeError('it is not a JSON object');
    const { fencingToken = 0, ...content } = parsed;
    const token = fencingToken === 0 ? 0 : parseToken(fencingToken as TokenLike);
    return { body: text, etag, content, token, writeIds: readWriteIds(text) };
  } catch (cause) {
    throw new Error(`Object '${key}' cannot be updated: ${(cause as Error).message}`, { cause });
  }
}

function serialize(key: string, content: unknown, token: number): string {
  // An own `toJSON` would replace the whole object, and the token with it.
  if (
    !isRecord(content) ||
    (Object.hasOwn(content, 'toJSON') && content.toJSON instanceof Function)
  ) {
    throw new TypeError(`The change to '${key}' must return the new content as a plain object`);
  }
  return JSON.stringify({ ...content, fencingToken: token });
}

const isRecord = (value: unknown): value is Record<string, unknown> =>
  Object.prototype.toString.call(value) === '[object Object]';
