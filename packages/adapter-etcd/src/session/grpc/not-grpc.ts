import { headerBlock } from '../../http2/header-block.ts';
import { WINDOW_BYTES_FIRST } from '../../http2/protocol.ts';
import type { Http2Stream, StreamListener } from '../../http2/stream.ts';
import { StatusCode } from '../../wire/errors.ts';

const HEAD = headerBlock([
  [':status', '415'],
  ['content-type', 'text/plain'],
]);
const TEXT = Buffer.from(
  'Only gRPC is served over HTTP/2. Use HTTP/1.1 for /health and the JSON gateway.\n',
);
const TRAILERS = headerBlock([['grpc-status', `${StatusCode.Unknown}`]]);

/** Answers an HTTP/2 request that is not gRPC with 415, once the request has ended. */
export class NotGrpc implements StreamListener {
  readonly #stream: Http2Stream;

  constructor(stream: Http2Stream) {
    this.#stream = stream;
  }

  data(): void {}
  closed(): void {}

  ready(): void {
    if (!this.#stream.hasEnded) {
      this.#stream.allow(WINDOW_BYTES_FIRST);
      return;
    }
    this.#stream.respond(HEAD);
    this.#stream.write(TEXT);
    this.#stream.end(TRAILERS);
  }
}
