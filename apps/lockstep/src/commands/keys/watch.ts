import { setTimeout as sleep } from 'node:timers/promises';
import type { KeyEvent, ProtocolList } from '@lockstep/admin/api';
import { printable } from '@lockstep/model';
import { shownName } from '@lockstep/model/names';
import { askAny, askOptions, type Opened, openAny, pathWith } from '../../client/admin-client.ts';
import { AdminFailure } from '../../client/admin-failure.ts';
import { exitWhenOutputCloses, printResult } from '../../client/output.ts';
import { type KeyOptions, textOf } from './keys.ts';

export interface WatchOptions extends KeyOptions {
  readonly prefix?: true;
  /** The first revision to print. */
  readonly rev?: number;
}

/** A watch resumes after elections and restarts that take up to this long. */
const OUTAGE_MS_MAX = 30_000;
const RETRY_MS = 500;
const PROBE_INTERVAL_MS = 5000;

/**
 * Prints changes until Ctrl-C. Where the protocol keeps history, it resumes at any member and
 * prints each change once. Elsewhere a lost connection is an error, because changes may be missed.
 */
export async function watchKeys(key: string, options: WatchOptions): Promise<never> {
  exitWhenOutputCloses();
  const { admin, protocol, prefix, rev, json } = options;
  const { protocols } = await askAny<ProtocolList>(admin, '/api/protocols');
  const resumes = protocols.find(({ name }) => name === (protocol ?? name))?.history;
  const position = new Position(rev === undefined ? undefined : rev - 1);
  const open = (): Promise<Opened> => {
    const query = { protocol, [prefix ? 'prefix' : 'key']: key, since: position.rewind() };
    return openAny(admin, pathWith('/api/watch', query));
  };
  for (let opened = await open(); ; opened = await reopen(open)) {
    for await (const event of eventsOf(opened)) {
      if (event.type === 'error')
        throw new Error([event.error, event.hint].filter(Boolean).join('; '));
      if (!position.advance(event)) continue;
      if (event.type === 'start')
        console.error(printable(`watching '${key}' at ${opened.address}; Ctrl-C ends`));
      else printResult(json, event, describe(event));
    }
    if (!resumes) {
      throw new Error(
        `${opened.address} stopped answering, and this protocol keeps no history to resume from; ` +
          'read the keys again and start a new watch',
      );
    }
  }
}

/** Tracks what was printed. A connection can end between two changes of one revision. */
export class Position {
  /** Every change up to this revision is printed. */
  #complete: number | undefined;
  #revision = 0;
  /** How many changes of `#revision` were printed, and how many this connection delivered. */
  #printed = 0;
  #delivered = 0;

  constructor(since: number | undefined) {
    this.#complete = since;
  }

  /** Starts a connection, and returns its `since`. */
  rewind(): number | undefined {
    this.#delivered = 0;
    return this.#complete;
  }

  /** False for a change that an earlier connection has delivered. */
  advance({ type, revision }: { readonly type: string; readonly revision: number }): boolean {
    if (type === 'start') {
      this.#complete ??= revision;
      return true;
    }
    if (revision !== this.#revision) {
      [this.#complete, this.#revision, this.#printed, this.#delivered] = [
        revision - 1,
        revision,
        0,
        0,
      ];
    }
    if (++this.#delivered <= this.#printed) return false;
    this.#printed++;
    return true;
  }
}

async function reopen(open: () => Promise<Opened>): Promise<Opened> {
  const endMs = performance.now() + OUTAGE_MS_MAX;
  for (;;) {
    await sleep(RETRY_MS);
    try {
      return await open();
    } catch (error) {
      const isFinal = !(error instanceof AdminFailure) || error.kind === 'rejected';
      if (isFinal || performance.now() > endMs) throw error;
    }
  }
}

/** Ends when the connection does, or when the member is paused or has lost its quorum. */
async function* eventsOf({ address, response }: Opened): AsyncGenerator<KeyEvent> {
  // On this connection, an idle key and a partitioned member look the same.
  const probe = setInterval(
    () => askOptions([address]).catch(() => response.destroy()),
    PROBE_INTERVAL_MS,
  );
  try {
    let rest = '';
    for await (const chunk of response.setEncoding('utf8')) {
      const lines = (chunk as string).split('\n');
      lines[0] = rest + lines[0];
      rest = lines.pop()!;
      for (const line of lines) if (line !== '') yield JSON.parse(line) as KeyEvent;
    }
  } catch (error) {
    if (error instanceof SyntaxError) throw error;
  } finally {
    clearInterval(probe);
    response.destroy();
  }
}

function describe(event: Exclude<KeyEvent, { type: 'start' | 'error' }>): string {
  const { revision } = event;
  if (event.type === 'put')
    return `${revision} put ${shownName(event.record.key)} = ${textOf(event.record.value)}`;
  return event.type === 'delete'
    ? `${revision} delete ${shownName(event.key)}`
    : `${revision} clear`;
}
