import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import type { CommandSpec, Execution } from '../../state/command.ts';
import { PageBudget } from '../../values/page-budget.ts';
import { matches, parseScanOptions } from '../../values/scan-options.ts';
import { CommandError } from '../../wire/errors.ts';
import type { Reply } from '../../wire/reply.ts';
import { noKeys } from '../row.ts';

/** A page ends after this many names or bytes of names, whatever COUNT says. */
const PAGE_MAX = 1000;
const PAGE_BYTES_MAX = 1024 * 1024;
const NAME_STEPS = 10;
/** The first and last cursor, as in SCAN. Other cursors are PREFIX plus the next name in hex. */
const EDGE = '0';
const PREFIX = 'x';

function parseCursor(text: ByteString): ByteString {
  if (text === EDGE) return '';
  const name = Buffer.from(text.slice(1), 'hex').toString('latin1');
  if (cursorAt(name) !== text) throw new CommandError('ERR invalid cursor');
  return name;
}

const cursorAt = (name: ByteString): ByteString =>
  PREFIX + Buffer.from(name, 'latin1').toString('hex');

/** LOCK FENCES cursor [MATCH pattern] [COUNT n]: resources and high-water marks, in byte order. */
function listFences(execution: Execution, argv: readonly ByteString[]): Reply {
  const from = parseCursor(argv[2]!);
  const { count, pattern } = parseScanOptions(argv, 3);
  const found: Reply[] = [];
  let next: ByteString = EDGE;
  let namesLeft = Math.min(count, PAGE_MAX);
  let bytesLeft = PAGE_BYTES_MAX;
  let last: ByteString | undefined;
  const budget = new PageBudget(execution, pattern);
  execution.reader.fences((resource, token) => {
    const fits = budget.reserve([resource, token]) && budget.mayExamine(resource);
    if (last !== undefined && (namesLeft === 0 || bytesLeft <= 0 || !fits)) {
      next = cursorAt(shortestAfter(last, resource));
      return false;
    }
    last = resource;
    namesLeft--;
    bytesLeft -= resource.length;
    execution.spend(NAME_STEPS);
    if (matches(execution, pattern, resource)) found.push(resource, token);
    return true;
  }, from);
  return [next, found];
}

/** The shortest prefix of `name` that sorts after `last`: a cursor has to fit in a request. */
function shortestAfter(last: ByteString, name: ByteString): ByteString {
  let common = 0;
  while (common < last.length && last[common] === name[common]) common++;
  return name.slice(0, common + 1);
}

export const lockFences: CommandSpec = {
  name: 'lock|fences',
  arity: -3,
  flags: ['readonly'],
  ...noKeys('closed'),
  categories: ['admin', 'lock'],
  summary: 'Iterates over resources and the highest token seen for each.',
  run: listFences,
  level: SINCE.redisFences,
};
