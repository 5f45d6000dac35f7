// Names the holders of expired locks in the log. Keys that serve as rate limits expire by the
// thousand, so most of a flood is only counted.
import {
  hashOf,
  type JournalRecord,
  Kind,
  storedName,
  storedValue,
  Topic,
} from '@lockstep/journal';
import { printable } from '@lockstep/model';
import { keyText } from '@lockstep/replica';
import { addressOf } from '../clients/identity.ts';
import type { LockMonitor } from '../locks/lock-monitor.ts';
import { clientOf, GRANT } from './records.ts';

const INTERVAL_TICKS = 60;
const LINES_PER_TENANT = 10;
const LINES_MAX = 50;
const NAME_SHOWN = 200;

const quoted = (text: string): string =>
  JSON.stringify(text.length > NAME_SHOWN ? `${text.slice(0, NAME_SHOWN)}…` : text);

export class ExpiryLog {
  readonly #monitor: LockMonitor;
  readonly #log: (text: string) => void;
  readonly #linesByTenant = new Map<number, number>();
  #lines = 0;
  #skipped = 0;
  #ticks = 0;

  constructor(monitor: LockMonitor, log: (text: string) => void) {
    this.#monitor = monitor;
    this.#log = log;
  }

  /** `mayBeData`: nothing shows that it was a lock, so its name may be a session id. */
  add(end: JournalRecord, mayBeData: boolean): void {
    const lines = this.#linesByTenant.get(end.tenant) ?? 0;
    if (lines >= LINES_PER_TENANT || this.#lines >= LINES_MAX) this.#skipped++;
    else {
      this.#lines++;
      this.#linesByTenant.set(end.tenant, lines + 1);
      this.#describe(end, mayBeData).then(this.#log, () => this.#skipped++);
    }
  }

  /** Call it once a second. */
  tick(): void {
    if (++this.#ticks % INTERVAL_TICKS !== 0) return;
    if (this.#skipped > 0)
      this.#log(
        `${this.#skipped} more locks expired in the last minute. The lock history lists them.`,
      );
    this.#linesByTenant.clear();
    this.#lines = 0;
    this.#skipped = 0;
  }

  async #describe(
    { protocol, key, owner, token }: JournalRecord,
    mayBeData: boolean,
  ): Promise<string> {
    const hash = hashOf(storedName(key));
    let grant: JournalRecord | undefined;
    await this.#monitor.journal.scan({
      deadlineMs: performance.now() + 1000,
      wants: (index) => index.mayHaveToken(token) && index.mayHave(Topic.Lock, hash),
      visit(cursor) {
        if (cursor.hash !== hash || cursor.token !== token || cursor.kind !== Kind.Granted)
          return true;
        const record = cursor.read();
        if ((record.valueUse || record.owner === storedValue(owner)) && !record.isBridged)
          grant = record;
        return grant === undefined;
      },
    });
    const client = grant && clientOf(grant);
    // An owner releases its later holds too, and the log's readers may have no right to the key.
    const label = client?.name && client.name !== keyText(owner) && quoted(client.name);
    const address = client ? addressOf(client) : grant?.details[GRANT.address];
    const who = [label, address].filter(Boolean).join(', ');
    const name = quoted(this.#monitor.sourceOf(protocol)!.nameOf(key));
    const holder = who ? `Its holder was ${who}.` : 'The lock history has its holder.';
    const subject = mayBeData ? 'A key that may be a lock' : `Lock ${name}`;
    return printable(`${subject} (${protocol}, token ${token}) expired. ${holder}`);
  }
}
