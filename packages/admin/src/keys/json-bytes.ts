import { isUtf8 } from 'node:buffer';
import type { Bytes } from '../api.ts';

export function bytesOf(value: Uint8Array): Bytes {
  const buffer = Buffer.from(value.buffer, value.byteOffset, value.length);
  return isUtf8(buffer) ? { text: buffer.toString() } : { base64: buffer.toString('base64') };
}

/** Undefined unless `given` is a `Bytes`. */
export function parseBytes(given: unknown): Uint8Array | undefined {
  const { text, base64 } = (given ?? {}) as { text?: unknown; base64?: unknown };
  if (typeof text === 'string') return Buffer.from(text);
  if (typeof base64 !== 'string' || /[^A-Za-z0-9+/=]/.test(base64)) return undefined;
  return Buffer.from(base64, 'base64');
}
