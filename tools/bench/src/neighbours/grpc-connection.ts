import { type ClientHttp2Session, type ClientHttp2Stream, connect } from 'node:http2';

/** So large that no response waits for the client. */
const WINDOW_BYTES = 2 ** 30;

/** gRPC calls with messages that are already framed, so that a load encodes each only once. */
export class GrpcConnection {
  readonly #session: ClientHttp2Session;

  constructor(port: number) {
    const options = { settings: { initialWindowSize: WINDOW_BYTES }, maxSessionMemory: 1000 };
    this.#session = connect(`http://127.0.0.1:${port}`, options, (session) => {
      if (!session.destroyed) session.setLocalWindowSize(WINDOW_BYTES);
    });
    // Each stream reports the error.
    this.#session.on('error', () => undefined);
  }

  /** The response's bytes go to `taken`, if given. */
  unary(path: string, frame: Buffer, taken: (chunk: Buffer) => void = () => {}): Promise<void> {
    return new Promise((resolve, reject) => {
      let status: unknown;
      const stream = this.#open(path).on('data', taken);
      for (const event of ['response', 'trailers']) {
        stream.on(event, (headers) => (status = headers['grpc-status']));
      }
      stream.end(frame).on('close', () => {
        if (status === '0') resolve();
        else
          reject(new Error(status === undefined ? 'connection closed' : `grpc-status ${status}`));
      });
    });
  }

  /** Opens a stream and returns its send function. `taken` gets each message, unframed. */
  bidi(path: string, taken: (message: Buffer) => void): (frame: Buffer) => void {
    let rest: Buffer = Buffer.alloc(0);
    const stream = this.#open(path).on('data', (chunk: Buffer) => {
      rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
      while (rest.length >= 5 && rest.length >= 5 + rest.readUInt32BE(1)) {
        const end = 5 + rest.readUInt32BE(1);
        taken(rest.subarray(5, end));
        rest = rest.subarray(end);
      }
    });
    return (frame) => void stream.write(frame);
  }

  close(): void {
    this.#session.destroy();
  }

  #open(path: string): ClientHttp2Stream {
    const headers = {
      ':method': 'POST',
      ':path': path,
      'content-type': 'application/grpc',
      te: 'trailers',
    };
    return this.#session.request(headers).on('error', () => undefined);
  }
}
