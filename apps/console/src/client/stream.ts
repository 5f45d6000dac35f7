import type { StreamMessage, StreamRequest } from '@lockstep/admin/api';
import { type Query, withQuery } from './requests.ts';

/** A member sends a message every second. A paused one keeps its socket open and sends nothing. */
const SILENCE_MS = 6000;
const RETRY_FIRST_MS = 250;
const RETRY_MAX_MS = 3000;

export interface StreamListener {
  /** The query of the next connection. */
  query(): Query;
  received(message: StreamMessage): void;
  disconnected(): void;
}

/** The WebSocket to this page's member. It reconnects until it is closed. */
export class Stream {
  readonly #listener: StreamListener;
  #socket: WebSocket | undefined;
  #timer: number | undefined;
  #retryMs = RETRY_FIRST_MS;

  constructor(listener: StreamListener) {
    this.#listener = listener;
    this.#connect();
  }

  send(request: StreamRequest): void {
    if (this.#socket?.readyState === WebSocket.OPEN) this.#socket.send(JSON.stringify(request));
  }

  close(): void {
    clearTimeout(this.#timer);
    if (this.#socket === undefined) return;
    this.#socket.onmessage = null;
    this.#socket.onclose = null;
    this.#socket.close();
    this.#socket = undefined;
  }

  #connect(): void {
    const url = new URL(withQuery('api/stream', this.#listener.query()), location.href);
    url.protocol = url.protocol.replace('http', 'ws');
    this.#socket = new WebSocket(url);
    this.#socket.onclose = () => this.#retry();
    this.#socket.onmessage = ({ data }: MessageEvent<string>) => {
      const message = JSON.parse(data) as StreamMessage;
      if (message.type === 'cluster') this.#retryMs = RETRY_FIRST_MS;
      this.#expectMessage();
      this.#listener.received(message);
    };
    this.#expectMessage();
  }

  #expectMessage(): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#retry(), SILENCE_MS);
  }

  #retry(): void {
    this.close();
    this.#timer = setTimeout(() => this.#connect(), this.#retryMs);
    this.#retryMs = Math.min(this.#retryMs * 2, RETRY_MAX_MS);
    this.#listener.disconnected();
  }
}
