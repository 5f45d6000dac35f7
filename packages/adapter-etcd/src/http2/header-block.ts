import { type Field, STATIC_TABLE } from './static-table.ts';

/** Sets the dynamic table's size to 0, whatever size the client allows. */
const NO_TABLE = 0x20;
const INDEXED = 0x80;

/** An HPACK integer with a prefix of `bits` bits. `first` has the bits above the prefix. */
function integer(value: number, bits: number, first: number): number[] {
  const most = 2 ** bits - 1;
  if (value < most) return [first + value];
  const bytes = [first + most];
  let rest = value - most;
  for (; rest >= 128; rest >>= 7) bytes.push((rest & 127) + 128);
  return [...bytes, rest];
}

const text = (value: string): number[] => [
  ...integer(value.length, 7, 0),
  ...Buffer.from(value, 'latin1'),
];

/**
 * Encodes headers (HPACK, RFC 7541). A block uses no dynamic table, so it can be encoded once and
 * reused for all calls and connections.
 */
export function headerBlock(fields: readonly Field[]): Buffer {
  const bytes = fields.flatMap(([name, value]) => {
    const whole = STATIC_TABLE.findIndex((known) => known[0] === name && known[1] === value);
    if (whole >= 0) return integer(whole + 1, 7, INDEXED);
    const index = STATIC_TABLE.findIndex((known) => known[0] === name) + 1;
    return [...integer(index, 4, 0), ...(index === 0 ? text(name) : []), ...text(value)];
  });
  return Buffer.from([NO_TABLE, ...bytes]);
}
