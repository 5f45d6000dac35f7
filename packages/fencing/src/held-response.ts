import type { OutgoingHttpHeaders, ServerResponse } from 'node:http';

type Method = (...args: unknown[]) => unknown;
type Intercepted = 'writeHead' | 'flushHeaders' | 'write' | 'end' | 'setHeader' | 'destroy';

/** `discarding`: another answer has replaced the handler's, whose further output is ignored. */
type State = 'buffering' | 'streaming' | 'released' | 'discarding';

/**
 * Holds back a handler's response until the store has committed. Up to `maxBytes` are buffered and
 * can still be replaced by an error. A longer response is streamed without its end, so the client
 * never has a complete response before `release`. With `maxBytes` undefined, the handler is only
 * observed.
 */
export class HeldResponse {
  /** The handler has called `end`. */
  isEnded = false;
  /** The handler has called `destroy`. */
  isDestroyed = false;
  readonly #response: ServerResponse;
  readonly #maxBytes: number;
  readonly #headersBefore: OutgoingHttpHeaders;
  readonly #listenersBefore: ReadonlySet<unknown>;
  readonly #write: Method;
  /** The response's methods as they were before this object and later middleware wrapped them. */
  readonly #originals: Partial<Record<Intercepted, Method>> = {};
  #state: State;
  #status: number | undefined;
  #head: (() => unknown) | undefined;
  #end: (() => unknown) | undefined;
  #chunks: Buffer[] = [];
  #bytes = 0;
  #isForwarding = false;

  /** `onDone` is called when the handler ends or destroys the response. */
  constructor(response: ServerResponse, maxBytes: number | undefined, onDone: () => void) {
    this.#response = response;
    this.#maxBytes = maxBytes ?? 0;
    this.#state = maxBytes === undefined ? 'released' : 'buffering';
    this.#headersBefore = response.getHeaders();
    this.#listenersBefore = new Set(END_EVENTS.flatMap((event) => response.rawListeners(event)));
    this.#write = response.write.bind(response) as Method;

    this.#intercept('setHeader', (call, args) => {
      if (this.#isHolding && this.#status !== undefined) throw headersSentError();
      return call(...args);
    });
    this.#intercept('writeHead', (call, args) => {
      if (!this.#isHolding) return call(...args);
      // Middleware that looks at Node's private `_header` asks for the headers with every chunk.
      if (args.length === 1 && args[0] === this.#status) return response;
      if (this.#status !== undefined) throw headersSentError();
      this.#status = response.statusCode = Number(args[0]);
      // A status alone is left to `end`, which can then add a Content-Length.
      if (args.length > 1) this.#head = () => call(...args);
      return response;
    });
    this.#intercept('flushHeaders', (call) => {
      if (!this.#isHolding) return call();
      this.#beginHead();
      if (this.#maxBytes === 0 && this.#stream()) this.#forward(call);
      return undefined;
    });
    this.#intercept('write', (call, args) => (this.#isHolding ? this.#hold(args) : call(...args)));
    this.#intercept('end', (call, args) => {
      if (this.#isHolding) this.#holdEnd(call, args);
      else call(...args);
      this.isEnded = true;
      onDone();
      return response;
    });
    this.#intercept('destroy', (call, args) => {
      this.isDestroyed = true;
      onDone();
      return call(...args);
    });
    this.#pretend('headersSent', () => this.#status !== undefined);
    this.#pretend('writableEnded', () => this.isEnded);
  }

  get status(): number {
    return this.#status ?? this.#response.statusCode;
  }

  get #isHolding(): boolean {
    return !this.#isForwarding && (this.#state === 'buffering' || this.#state === 'streaming');
  }

  /**
   * Reports an ended response as sent to the listeners that the handler has added or will add.
   * Otherwise a handler that awaits `pipeline(source, response)` would deadlock with the commit.
   */
  reportSent(): void {
    if (!this.#isHolding) return;
    const response = this.#response;
    const report = (): void => {
      if (!this.#isHolding) return;
      for (const event of END_EVENTS) {
        for (const listener of response.rawListeners(event) as Method[]) {
          if (this.#listenersBefore.has(listener)) continue;
          response.off(event, listener);
          listener.call(response);
        }
      }
    };
    response.on('newListener', () => process.nextTick(report));
    process.nextTick(report);
  }

  /** Sends what has been held back. */
  release(): void {
    if (!this.#isHolding) return;
    this.#forward(() => {
      this.#sendHead();
      for (const chunk of this.#chunks.splice(0)) this.#write(chunk);
      this.#end?.();
    });
    this.#state = 'released';
  }

  /** Drops what has been held back, so that another answer can replace the handler's. */
  reset(): void {
    const response = this.#response;
    if (!this.#isHolding) return;
    this.#state = 'discarding';
    this.#chunks = [];
    // Later middleware, such as compression, regards the response as ended.
    Object.assign(response, this.#originals);
    if (response.headersSent) return;
    for (const name of response.getHeaderNames()) response.removeHeader(name);
    for (const [name, value] of Object.entries(this.#headersBefore)) {
      if (value !== undefined) response.setHeader(name, value);
    }
    response.statusCode = 500;
    response.statusMessage = '';
  }

  #hold([chunk, ...rest]: unknown[]): boolean {
    if (this.isEnded) return false;
    this.#beginHead();
    const encoding = typeof rest[0] === 'string' ? (rest[0] as BufferEncoding) : undefined;
    // Copy the chunk: the handler may reuse it after its callback.
    const bytes = Buffer.from(chunk as string, encoding);
    this.#chunks.push(bytes);
    this.#bytes += bytes.length;
    const callback = rest.find(isFunction);
    if (this.#bytes <= this.#maxBytes || !this.#stream()) {
      if (callback !== undefined) process.nextTick(callback);
      return true;
    }
    const ready = Buffer.concat(this.#chunks.splice(0));
    // With a Content-Length, the last byte is what completes the response.
    const isComplete = this.#bytes >= Number(this.#response.getHeader('content-length'));
    if (isComplete) this.#chunks.push(ready.subarray(-1));
    const part = isComplete ? ready.subarray(0, -1) : ready;
    return this.#forward(() => this.#write(part, callback)) as boolean;
  }

  #holdEnd(end: Method, args: unknown[]): void {
    this.#beginHead();
    const callback = args.find(isFunction);
    if (callback !== undefined) this.#response.once('finish', callback);
    const [chunk, encoding] = args.filter((arg) => !isFunction(arg));
    const last = chunk ? [Buffer.from(chunk as string, encoding as BufferEncoding)] : [];
    this.#end ??= () => end(...last);
  }

  /** Starts streaming. False for a response that its headers alone would complete. */
  #stream(): boolean {
    if (this.#state === 'streaming') return true;
    const response = this.#response;
    const isEmpty = Number(response.getHeader('content-length')) === 0;
    if (isEmpty || response.req.method === 'HEAD' || [204, 304].includes(this.status)) return false;
    // Makes `getHeader` also see the headers that were passed to `writeHead`.
    this.#forward(() => {
      if (response.getHeaderNames().length === 0) response.setHeader('x', '').removeHeader('x');
      this.#sendHead();
    });
    this.#state = 'streaming';
    return true;
  }

  /** Calls `writeHead` before the first chunk, as Node.js does, because middleware hooks it. */
  #beginHead(): void {
    if (this.#status === undefined) this.#response.writeHead(this.#response.statusCode);
  }

  #sendHead(): void {
    if (this.#state !== 'buffering') return;
    this.#response.statusCode = this.status;
    this.#head?.();
  }

  /** Node.js's methods call each other through the response. Do not intercept those calls. */
  #forward(call: () => unknown): unknown {
    this.#isForwarding = true;
    try {
      return call();
    } finally {
      this.#isForwarding = false;
    }
  }

  #intercept(name: Intercepted, handle: (call: Method, args: unknown[]) => unknown): void {
    const response = this.#response;
    const call = (response[name] as Method).bind(response);
    this.#originals[name] = call;
    (response as unknown as Record<Intercepted, Method>)[name] = (...args) => {
      if (this.#state === 'discarding') return response;
      return this.#isForwarding ? call(...args) : handle(call, args);
    };
  }

  #pretend(name: 'headersSent' | 'writableEnded', whileHolding: () => boolean): void {
    const response = this.#response;
    const own = Object.getOwnPropertyDescriptor(response, name)?.get;
    const real = (): unknown =>
      own === undefined
        ? Reflect.get(Object.getPrototypeOf(response), name, response)
        : own.call(response);
    Object.defineProperty(response, name, {
      configurable: true,
      get: () => (this.#isHolding && whileHolding()) || real(),
    });
  }
}

const END_EVENTS = ['finish', 'close'];

const isFunction = (value: unknown): value is Method => typeof value === 'function';

function headersSentError(): Error {
  const error = new Error('Cannot set headers after they are sent to the client');
  return Object.assign(error, { code: 'ERR_HTTP_HEADERS_SENT' });
}
