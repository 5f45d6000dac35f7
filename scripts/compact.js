// A member keeps the bundle's text and its table of origins in memory, so both are made small.
import { SourceMap } from 'node:module';
import { deflateSync } from 'node:zlib';

/**
 * Drops the indentation, and makes the `Origins` that apps/lockstep/src/main.ts reads.
 * @param {readonly import('./constants.js').Line[]} lines
 * @param {import('node:module').SourceMapPayload} payload
 * @param {(source: string) => string} nameOf
 */
export function compact(lines, payload, nameOf) {
  const map = new SourceMap(payload);
  /** @type {(line: number, column: number) => Partial<import('node:module').SourceMapping>} */
  const mappingAt = (line, column) => map.findEntry(line, column);
  const indexes = new Map(payload.sources.map((source, index) => [source, index]));
  const steps = Buffer.alloc(8 * lines.length);
  let [lastFile, lastLine] = [0, 0];
  const texts = lines.map(({ text, from }, at) => {
    const indent = text.length - text.trimStart().length;
    const entry = mappingAt(from, indent);
    const file = indexes.get(entry.originalSource ?? '') ?? -1;
    const line = (entry.originalLine ?? 0) + 1;
    steps.writeInt32LE(file - lastFile, 8 * at);
    steps.writeInt32LE(line - lastLine, 8 * at + 4);
    [lastFile, lastLine] = [file, line];
    // A line that begins inside a template literal repeats the mapping before it, or has none.
    const before = mappingAt(from - 1, Number.MAX_SAFE_INTEGER);
    const startsWithToken =
      entry.originalLine !== before.originalLine || entry.originalColumn !== before.originalColumn;
    return startsWithToken ? text.slice(indent) : text;
  });
  const files = payload.sources.map((source) => nameOf(source ?? ''));
  const origins = { files, steps: deflateSync(steps, { level: 1 }).toString('base64') };
  return { text: texts.join('\n'), origins };
}
