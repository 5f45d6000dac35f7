// From feature level 8, a command can carry bytes for the state machine itself, such as its author.
// They follow the flags in its head, so that adding them needs no decoding.
import { BinaryReader, BinaryWriter } from './binary.ts';

export const HAS_ANNOTATION = 2;
const FLAGS_AT = 3;

const scratch = new BinaryWriter(16_384);

export const isAnnotated = (command: Uint8Array): boolean =>
  (command[FLAGS_AT]! & HAS_ANNOTATION) !== 0;

/** The command must have no annotation yet. */
export function annotated(command: Uint8Array, annotation: Uint8Array): Uint8Array {
  return scratch
    .reset()
    .raw(command.subarray(0, FLAGS_AT))
    .u8(command[FLAGS_AT]! | HAS_ANNOTATION)
    .bytes(annotation)
    .raw(command.subarray(FLAGS_AT + 1))
    .cut();
}

/** Call it just after the flags were read. The result is a view of the command. */
export const readAnnotation = (reader: BinaryReader, flags: number): Uint8Array | undefined =>
  flags & HAS_ANNOTATION ? reader.bytes() : undefined;

export const annotationOf = (command: Uint8Array): Uint8Array | undefined =>
  readAnnotation(new BinaryReader(command, FLAGS_AT + 1), command[FLAGS_AT]!);
