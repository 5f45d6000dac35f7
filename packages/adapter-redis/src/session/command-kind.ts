// Names a request for the scheduler's history. A plain command goes by its name, because
// estimates.ts sees its sizes. Only history shows what a script does.

import type { ByteString } from '@lockstep/model';
import type { OpenTransaction, SessionCommand } from '../local/client-session.ts';
import type { Request } from '../wire/codec.ts';
import { mayRunScript } from './administration.ts';

const FEW_WORDS = 16;
/** A script is identified by its length and about this many of its bytes. */
const SAMPLES = 32;
const COUNT_DIGITS_MAX = 7;
const SCRIPT_KINDS_MAX = 1024;
/** Only the first commands of a transaction enter its kind. */
const NAMED_COMMANDS_MAX = 4;

/** Saves a new string for each request. */
const scriptKinds = new Map<number, string>();

/** The digits of the short numbers among the next arguments. They may be loop counts. */
function digitsAfter({ buffer, ranges, count }: Request, at: number): number {
  let digits = 0;
  for (let word = at + 1; word < Math.min(count, FEW_WORDS); word++) {
    const start = ranges[2 * word]!;
    const length = ranges[2 * word + 1]! - start;
    if (length <= COUNT_DIGITS_MAX && buffer[start]! >= 0x30 && buffer[start]! <= 0x39)
      digits += length;
  }
  return digits;
}

/** The argument `at` is a script, a digest or a function's name. */
function scriptKind(request: Request, at: number): string {
  const { buffer, ranges } = request;
  const start = ranges[2 * at]!;
  const end = ranges[2 * at + 1]!;
  const stride = Math.max(1, Math.floor((end - start) / SAMPLES));
  let hash = end - start;
  for (let i = start; i < end; i += stride) hash = Math.imul(hash ^ buffer[i]!, 0x01000193);
  hash = (hash >>> 2) ^ digitsAfter(request, at);
  const known = scriptKinds.get(hash);
  if (known !== undefined) return known;
  if (scriptKinds.size >= SCRIPT_KINDS_MAX) scriptKinds.clear();
  const kind = `#script ${hash}`;
  scriptKinds.set(hash, kind);
  return kind;
}

function kindOfWords(argv: readonly ByteString[]): string {
  const [name = '', script = ''] = argv;
  if (!/^(?:eval|fcall)/i.test(name)) return name.slice(0, SAMPLES);
  return `${script.length}${script.slice(-SAMPLES)}`;
}

export function kindOf(spec: SessionCommand, request: Request): string {
  if (spec.wraps === undefined) {
    return mayRunScript(spec) ? scriptKind(request, 1) : spec.name;
  }
  const argv = request.argv();
  return `#guard ${kindOfWords(argv.slice(spec.wraps(argv)))}`;
}

export const kindOfRead = (spec: SessionCommand, argv: readonly ByteString[]): string =>
  mayRunScript(spec) ? `#script ${kindOfWords(argv)}` : spec.name;

export function kindOfTransaction({ held }: OpenTransaction): string {
  const kinds = held.slice(0, NAMED_COMMANDS_MAX).map(({ argv }) => kindOfWords(argv));
  return `#exec ${kinds.join(' ')}`;
}
