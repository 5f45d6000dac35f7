import type { ByteString } from '@lockstep/model';
import type { Execution } from '../../state/command.ts';
import { keyspaceOf } from '../../state/keyspaces.ts';
import { lockOwner } from '../../state/locks/recognize.ts';
import type { ScanIndex } from '../../state/scan.ts';
import { PageBudget } from '../../values/page-budget.ts';
import {
  keyPageOf,
  matches,
  pageReply,
  parseCursor,
  parseScanOptions,
  recordOnPage,
  SCAN_CURSOR_MAX,
} from '../../values/scan-options.ts';
import type { Reply } from '../../wire/reply.ts';

/** LOCK LIST cursor [MATCH p] [OWNER o] [COUNT n]; pages like SCAN. */
export function listLocks(execution: Execution, argv: readonly ByteString[]): Reply {
  const cursor = parseCursor(argv[2]!);
  const { count, pattern, other: owner } = parseScanOptions(argv, 3, 'OWNER');
  if (cursor >= SCAN_CURSOR_MAX) return ['0', []];
  const { reader, db } = execution;
  const budget = new PageBudget(execution, pattern);
  const page = keyPageOf(execution, reader.index<ScanIndex>(keyspaceOf(db)), cursor, count, budget);
  return pageReply(budget, page, (key) => {
    const record = recordOnPage(execution, key);
    const holder = record && lockOwner(reader, keyspaceOf(db), key, record);
    if (holder === undefined || (owner !== undefined && holder !== owner)) return [];
    return matches(execution, pattern, key) ? [key] : [];
  });
}
