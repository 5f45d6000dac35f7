import type { StreamCall, StreamHandler } from '../wire/call.ts';

type Stream = StreamCall<unknown, unknown>;

/**
 * Buffers requests for a handler that starts later, since a stream drops requests that have no
 * listener. Returns the function that starts the handler and delivers them.
 */
export function holdStream(call: Stream, handler: StreamHandler<unknown, unknown>): () => void {
  const early: unknown[] = [];
  let isHalfClosed = false;
  call.onRequest((request) => {
    early.push(request);
    call.pause();
  });
  call.onHalfClose(() => {
    isHalfClosed = true;
  });
  return () => {
    if (early.length === 0 && !isHalfClosed) return handler(call);
    let onRequest = (_request: unknown): void => undefined;
    let onHalfClose = (): void => undefined;
    call.onRequest((request) => onRequest(request));
    call.onHalfClose(() => onHalfClose());
    let isPaused = false;
    handler({
      certificateName: call.certificateName,
      connection: call.connection,
      trusted: call.trusted,
      origin: call.origin,
      get cancelled() {
        return call.cancelled;
      },
      metadata: (name) => call.metadata(name),
      onCancelled: (listener) => call.onCancelled(listener),
      send: (response, sent) => call.send(response, sent),
      end: (error) => call.end(error),
      onRequest(listener) {
        onRequest = listener;
      },
      onHalfClose(listener) {
        onHalfClose = listener;
      },
      pause() {
        isPaused = true;
        call.pause();
      },
      resume() {
        isPaused = false;
        call.resume();
      },
    });
    for (const request of early) onRequest(request);
    if (isHalfClosed) onHalfClose();
    if (!isPaused) call.resume();
  };
}
