/** A JSON object with too many fields to be built as one. */
export class JsonEntries {
  readonly entries: Iterable<readonly [key: string | number, value: unknown]>;

  constructor(entries: JsonEntries['entries']) {
    this.entries = entries;
  }
}

const isFlat = (value: unknown): boolean => typeof value !== 'object' && typeof value !== 'bigint';

/** `JSON.stringify(value, null, indent)` for plain data, in pieces. A bigint becomes a number. */
export function* jsonPieces(value: unknown, indent = '', margin = ''): Generator<string, void> {
  if (typeof value !== 'object' || value === null) {
    yield typeof value === 'bigint' ? String(value) : (JSON.stringify(value) ?? 'null');
    return;
  }
  const isArray = Array.isArray(value);
  if (!isArray && indent === '' && Object.values(value).every(isFlat)) {
    yield JSON.stringify(value);
    return;
  }
  const fields = value instanceof JsonEntries ? value.entries : undefined;
  const [inner, lineEnd, colon] = indent === '' ? ['', '', ':'] : [margin + indent, '\n', ': '];
  let separator = '';
  yield isArray ? '[' : '{';
  for (const [key, item] of isArray ? value.entries() : (fields ?? Object.entries(value))) {
    if (!isArray && item === undefined) continue;
    yield separator + lineEnd + inner + (isArray ? '' : JSON.stringify(String(key)) + colon);
    yield* jsonPieces(item, indent, inner);
    separator = ',';
  }
  yield (separator === '' ? '' : lineEnd + margin) + (isArray ? ']' : '}');
}
