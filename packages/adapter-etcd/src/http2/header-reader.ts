import { HeaderDecoder } from './header-decoder.ts';
import { FIELD_BYTES } from './header-table.ts';
import { HTTP2_LIMITS } from './limits.ts';
import { ErrorCode, hasText } from './protocol.ts';
import type { Field } from './static-table.ts';

/** Fields by lower-case name. If a name is repeated, the first value is kept. */
export type Headers = ReadonlyMap<string, string> & {
  /** Their size, if it is unusually large. */
  readonly bytes?: number;
};

const PSEUDO = new Set([':method', ':scheme', ':path', ':authority']);
/** HTTP/2 forbids the connection-specific headers of HTTP/1. */
const FORBIDDEN = new Set(
  'connection keep-alive proxy-connection transfer-encoding upgrade'.split(' '),
);
const COLON = 58;
const USUAL_BYTES_MAX = 2048;

/** Clients repeat the same blocks, so this many are cached by their bytes. */
const KNOWN_MAX = 16;
const KNOWN_BYTES_MAX = 256;

/**
 * Decodes header blocks. An error code instead of headers refuses the stream. The block is still
 * decoded in full, since later blocks may refer to its fields.
 */
export class HeaderReader {
  readonly #decoder = new HeaderDecoder();
  /** Decoded blocks. They are valid until the dynamic table changes. */
  #known: { readonly block: string; readonly headers: Headers }[] = [];
  #version = 0;

  read(bytes: Buffer, start = 0, end = bytes.length): Headers | ErrorCode {
    for (const known of this.#known) {
      if (hasText(bytes, start, end, known.block)) return known.headers;
    }
    return this.#decode(bytes.subarray(start, end));
  }

  #decode(block: Buffer): Headers | ErrorCode {
    const fields = new Fields();
    this.#decoder.decode(block, (field) => fields.add(field));
    const { headers } = fields;
    if (this.#version !== this.#decoder.version || this.#known.length === KNOWN_MAX) {
      this.#known = [];
      this.#version = this.#decoder.version;
    } else if (block.length <= KNOWN_BYTES_MAX && typeof headers !== 'number') {
      this.#known.push({ block: block.toString('latin1'), headers });
    }
    return headers;
  }
}

/** True if the headers have the pseudo-headers that HTTP/2 requires of a request. */
export function isRequest(headers: Headers): boolean {
  return headers.has(':method') && headers.has(':scheme') && (headers.get(':path') ?? '') !== '';
}

/** Collects and validates the fields of one block. */
class Fields {
  readonly #fields = new Map<string, string>();
  #bytes = 0;
  #count = 0;
  #isMalformed = false;
  #hasRegular = false;

  add([name, value]: Field): void {
    this.#count += 1;
    this.#bytes += name.length + value.length + FIELD_BYTES;
    if (this.#isTooMuch) return;
    const isPseudo = name.charCodeAt(0) === COLON;
    if (isPseudo) {
      if (this.#hasRegular || !PSEUDO.has(name) || this.#fields.has(name)) this.#isMalformed = true;
    } else {
      this.#hasRegular = true;
      if (FORBIDDEN.has(name) || (name === 'te' && value !== 'trailers')) this.#isMalformed = true;
    }
    if (!this.#fields.has(name)) this.#fields.set(name, value);
  }

  get #isTooMuch(): boolean {
    return this.#bytes > HTTP2_LIMITS.headerBytesMax || this.#count > HTTP2_LIMITS.headersMax;
  }

  get headers(): Headers | ErrorCode {
    if (this.#isTooMuch) return ErrorCode.enhanceYourCalm;
    if (this.#isMalformed) return ErrorCode.protocolError;
    const bytes = this.#bytes;
    return bytes > USUAL_BYTES_MAX ? Object.assign(this.#fields, { bytes }) : this.#fields;
  }
}
