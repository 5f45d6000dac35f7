/** A protobuf message by field number. Of a repeated field, only the last value is kept. */
export type Fields = readonly (number | bigint | Uint8Array | undefined)[];

const VARINT = 0;
const BYTES = 2;
const EMPTY = new Uint8Array(0);
/** Seven bytes of a varint hold 49 bits, which a number has exactly. */
const EXACT_BYTES = 7;
const VARINT_BYTES_MAX = 10;

/** For the messages of etcd's log, which have no generated code here. Throws if malformed. */
export function readFields(message: Uint8Array): Fields {
  const fields: Fields[number][] = [];
  let at = 0;
  const varint = (): number | bigint => {
    const start = at;
    while (message[at++]! >= 0x80);
    if (at > message.length || at - start > VARINT_BYTES_MAX) throw malformed();
    if (at - start > EXACT_BYTES) {
      const digits = message.subarray(start, at);
      return digits.reduceRight((sum, byte) => (sum << 7n) | BigInt(byte & 0x7f), 0n);
    }
    let value = 0;
    for (let i = at - 1; i >= start; i--) value = value * 0x80 + (message[i]! & 0x7f);
    return value;
  };
  while (at < message.length) {
    const tag = Number(varint());
    if (tag % 8 !== VARINT && tag % 8 !== BYTES) throw malformed();
    const value = varint();
    const end = tag % 8 === BYTES ? at + Number(value) : at;
    if (end > message.length) throw malformed();
    fields[tag >>> 3] = tag % 8 === BYTES ? message.subarray(at, end) : value;
    at = end;
  }
  return fields;
}

const malformed = (): Error => new Error('a message is malformed');

export function idOf(field: Fields[number] = 0): bigint {
  if (typeof field === 'object') throw malformed();
  return BigInt(field);
}

export function numberOf(field: Fields[number] = 0): number {
  if (typeof field === 'object') throw malformed();
  return Number(field);
}

export function bytesOf(field: Fields[number] = EMPTY): Uint8Array {
  if (typeof field !== 'object') throw malformed();
  return field;
}
