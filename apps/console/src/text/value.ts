// The ways to show a key's value.
import type { Bytes } from '@lockstep/admin/api';

const JSON_TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s"{}[\],:]+/g;
/** The total size of the indentation grows with the square of the depth. */
const JSON_DEPTH_MAX = 64;
const HEX_COLUMNS = 16;

export const bytesOf = (value: Bytes): Uint8Array =>
  'text' in value
    ? new TextEncoder().encode(value.text)
    : Uint8Array.from(atob(value.base64), (character) => character.charCodeAt(0));

/**
 * Indents a JSON object or array; returns undefined for other text. Only white space changes:
 * `JSON.stringify` would round large numbers and drop repeated keys.
 */
export function indentJson(text: string): string | undefined {
  if (!/^\s*[{[]/.test(text)) return undefined;
  try {
    JSON.parse(text);
  } catch {
    return undefined;
  }
  let indented = '';
  let depth = 0;
  const newLine = (level: number): string => `\n${'  '.repeat(level)}`;
  for (const [token] of text.matchAll(JSON_TOKEN)) {
    if (token === '{' || token === '[') indented += token + newLine(++depth);
    else if (token === '}' || token === ']') indented += newLine(--depth) + token;
    else if (token === ',') indented += token + newLine(depth);
    else indented += token === ':' ? ': ' : token;
    if (depth > JSON_DEPTH_MAX) return undefined;
  }
  return indented;
}

/** Lines of offset, hex digits and printable ASCII. */
export function hexDump(bytes: Uint8Array): string {
  const lines: string[] = [];
  for (let offset = 0; offset < bytes.length; offset += HEX_COLUMNS) {
    const row = [...bytes.subarray(offset, offset + HEX_COLUMNS)];
    const digits = row.map((byte) => byte.toString(16).padStart(2, '0')).join(' ');
    const ascii = String.fromCharCode(...row.map((byte) => (byte > 31 && byte < 127 ? byte : 46)));
    const address = offset.toString(16).padStart(6, '0');
    lines.push(`${address}  ${digits.padEnd(HEX_COLUMNS * 3 - 1)}  ${ascii}`);
  }
  return lines.join('\n');
}
