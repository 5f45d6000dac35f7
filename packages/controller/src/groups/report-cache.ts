// Each report causes a step, and each step needs all reports. So a large one is parsed only once.
import type { ByteString, Revision } from '@lockstep/model';
import { type GroupReport, groupReportOf } from '../formats/group-plan.ts';
import type { Stored } from '../store.ts';

/** A report without failures is smaller. */
const LARGE_BYTES = 100;

export class ReportCache {
  readonly #parsed = new Map<ByteString, { revision: Revision; report: GroupReport }>();

  read(stored: Stored | undefined): GroupReport {
    if (stored === undefined) return groupReportOf(undefined);
    const { key, modRevision: revision } = stored;
    const known = this.#parsed.get(key);
    if (known?.revision === revision) return known.report;
    const report = groupReportOf(stored);
    if (stored.value.length >= LARGE_BYTES) this.#parsed.set(key, { revision, report });
    return report;
  }

  /** Call it for every key of a group that changes or goes. */
  forget(key: ByteString): void {
    this.#parsed.delete(key);
  }
}
