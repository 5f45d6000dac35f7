import type { BinaryReader, BinaryWriter, ByteString } from '@lockstep/model';

/** A function as its library registers it. */
export interface LibraryFunction {
  readonly name: ByteString;
  readonly description: ByteString | null;
  readonly flags: readonly ByteString[];
}

/** Function names ignore case. The prefix avoids V8's predictable hash of all-digit strings. */
export const functionId = (name: ByteString): ByteString => `f${name.toLowerCase()}`;

/** A library with the functions that it registered at load, so that lookups compile nothing. */
export interface KeptLibrary {
  readonly name: ByteString;
  readonly code: ByteString;
  /** By their ids, in the order of registration. */
  readonly functions: ReadonlyMap<ByteString, LibraryFunction>;
}

function encode(writer: BinaryWriter, { name, code, functions }: KeptLibrary): void {
  writer.byteString(name).byteString(code).varint(functions.size);
  for (const { name, description, flags } of functions.values()) {
    writer.byteString(name).u8(description === null ? 0 : 1);
    if (description !== null) writer.byteString(description);
    writer.varint(flags.length);
    for (const flag of flags) writer.byteString(flag);
  }
}

function decode(reader: BinaryReader): KeptLibrary {
  const library = { name: reader.byteString(), code: reader.byteString(), functions: new Map() };
  for (let left = reader.varint(); left > 0; left--) {
    const name = reader.byteString();
    const description = reader.u8() === 0 ? null : reader.byteString();
    const flags = Array.from({ length: reader.varint() }, () => reader.byteString());
    library.functions.set(functionId(name), { name, description, flags });
  }
  return library;
}

function sizeBytes({ code, functions }: KeptLibrary): number {
  let bytes = code.length;
  for (const { name, description, flags } of functions.values()) {
    bytes += name.length + (description?.length ?? 0) + flags.join('').length;
  }
  return bytes;
}

export const libraryCodec = { encode, decode, sizeBytes };
