/**
 * The subset of HPACK (RFC 7541) that a gRPC client needs. Repeated fields take one byte, as in
 * real clients. Huffman codes are not decoded: only `grpc-status` is needed, and its code is known.
 * Its value is never Huffman-coded, because that would not shorten it.
 */
const STATUS = 'grpc-status';
const STATUS_CODED = Buffer.from('9acac8b21234da8f', 'hex').toString('latin1');
const STATIC_NAMES: Readonly<Record<string, number>> = {
  ':authority': 1,
  ':path': 4,
  'content-type': 31,
};
const STATIC_COUNT = 61;

/** Encodes an integer with a `bits`-bit prefix. `first` holds the first byte's upper bits. */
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

/** Encodes one connection's request headers. A field that was sent before is sent as its index. */
export class HeaderEncoder {
  readonly #authority: string;
  /** Fields in the server's table, oldest first. */
  readonly #sent: string[] = [];
  /** Encoded blocks by path. Valid until a new field shifts the table's indexes. */
  readonly #blocks = new Map<string, Buffer>();

  constructor(authority: string) {
    this.#authority = authority;
  }

  encode(path: string): Buffer {
    const known = this.#blocks.get(path);
    if (known !== undefined) return known;
    const before = this.#sent.length;
    const block = Buffer.from([
      ...[0x83, 0x86], // :method POST, :scheme http
      ...this.#field(':path', path),
      ...this.#field(':authority', this.#authority),
      ...this.#field('content-type', 'application/grpc'),
      ...this.#field('te', 'trailers'),
    ]);
    if (this.#sent.length === before) this.#blocks.set(path, block);
    else this.#blocks.clear();
    return block;
  }

  #field(name: string, value: string): number[] {
    const field = `${name} ${value}`;
    const at = this.#sent.indexOf(field);
    if (at >= 0) return integer(STATIC_COUNT + this.#sent.length - at, 7, 0x80);
    this.#sent.push(field);
    const known = STATIC_NAMES[name];
    const head = known === undefined ? [0x40, ...text(name)] : integer(known, 6, 0x40);
    return [...head, ...text(value)];
  }
}

/** Finds `grpc-status`. Evicted table entries are kept: the server never refers to them. */
export class StatusDecoder {
  readonly #fields: { readonly name: string; readonly value: string }[] = [];
  #block: Buffer = Buffer.alloc(0);
  #at = 0;

  decode(block: Buffer): string | undefined {
    this.#block = block;
    this.#at = 0;
    let status: string | undefined;
    while (this.#at < block.length) {
      const field = this.#field();
      if (field?.name === STATUS || field?.name === STATUS_CODED) status = field.value;
    }
    return status;
  }

  #field() {
    const first = this.#block[this.#at] ?? 0;
    if (first >= 0x80) return this.#known(this.#integer(7));
    if (first >= 0x20 && first < 0x40) {
      // A dynamic table size update.
      this.#integer(5);
      return undefined;
    }
    const isKept = first >= 0x40;
    const index = this.#integer(isKept ? 6 : 4);
    const name = index === 0 ? this.#text() : (this.#known(index)?.name ?? '');
    const field = { name, value: this.#text() };
    if (isKept) this.#fields.push(field);
    return field;
  }

  /** Undefined for the static table, which has no `grpc-status`. */
  #known(index: number) {
    return index > STATIC_COUNT ? this.#fields.at(STATIC_COUNT - index) : undefined;
  }

  #integer(bits: number): number {
    const most = 2 ** bits - 1;
    let value = (this.#block[this.#at++] ?? 0) & most;
    if (value < most) return value;
    for (let factor = 1; ; factor *= 128) {
      const byte = this.#block[this.#at++] ?? 0;
      value += (byte & 127) * factor;
      if (byte < 128) return value;
    }
  }

  #text(): string {
    const length = this.#integer(7);
    this.#at += length;
    return this.#block.toString('latin1', this.#at - length, this.#at);
  }
}
