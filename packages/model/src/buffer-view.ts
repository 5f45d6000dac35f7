/**
 * Constructs a Buffer on a part of an ArrayBuffer. `subarray` and `Buffer.from` end up here, but
 * each calls into native code first.
 */
export const BufferView = Reflect.get(Buffer, Symbol.species) as new (
  memory: ArrayBufferLike,
  offset: number,
  length: number,
) => Buffer;

export function asBuffer(bytes: Uint8Array): Buffer {
  if (bytes instanceof BufferView) return bytes;
  return new BufferView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
