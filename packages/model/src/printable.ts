/** Control characters (C0, DEL, C1), line and paragraph separators, and bidirectional controls. */
const UNSAFE = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;

const SHORT: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' };

/**
 * Escapes the characters with which a client's text could steer a terminal, start a log line or
 * reorder what is displayed. The escapes are JSON's, so compact JSON keeps its meaning.
 */
export function printable(text: string): string {
  return text.replace(
    UNSAFE,
    (one) => SHORT[one] ?? `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}
