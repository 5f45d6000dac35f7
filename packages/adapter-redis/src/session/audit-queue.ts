import { type Audit, protocolCaller } from '@lockstep/listener';
import {
  type ByteString,
  fromByteString,
  type Scheduler,
  type Sequence,
  utf8Text,
} from '@lockstep/model';
import { DEFAULT_NAME } from '../acl/user-table.ts';
import type { AuditEvent } from '../state/notification.ts';

interface Author {
  readonly user: ByteString;
  readonly origin: string;
}

const textOf = (bytes: ByteString): string => utf8Text(fromByteString(bytes));

/**
 * Holds audit events from their transaction until its callback. The transaction knows what was
 * done, even inside a script or MULTI. The callback knows which of this member's clients asked,
 * even if that client has disconnected.
 */
export class AuditQueue {
  readonly #audit: Audit | undefined;
  readonly #scheduler: Scheduler;
  #events: AuditEvent[] = [];
  #sequence: Sequence = 0;

  constructor(audit: Audit | undefined, scheduler: Scheduler) {
    this.#audit = audit;
    this.#scheduler = scheduler;
  }

  add(event: AuditEvent, sequence: Sequence): void {
    if (this.#audit === undefined) return;
    if (sequence !== this.#sequence) {
      // A request that has timed out gets no callback.
      this.#flush(undefined);
      this.#scheduler.post(() => this.#flush(undefined));
    }
    this.#sequence = sequence;
    this.#events.push(event);
  }

  applied(sequence: Sequence, author: Author): void {
    if (sequence === this.#sequence) this.#flush(author);
  }

  #flush(author: Author | undefined): void {
    const events = this.#events;
    this.#events = [];
    this.#sequence = 0;
    const user = author && author.user !== DEFAULT_NAME ? textOf(author.user) : undefined;
    const caller = protocolCaller('redis', user, author?.origin);
    for (const { action, subject } of events) {
      this.#audit?.({ action, subject: textOf(subject), caller });
    }
  }
}
