import type { ServerStreamHandler, StreamHandler, UnaryHandler } from './call.ts';
import type { Rpc } from './rpc.ts';

/** Hides the request and response types of a route. */
// biome-ignore lint/suspicious/noExplicitAny: the table holds RPCs of mixed message types.
type Any = any;

export type Route = {
  readonly rpc: Rpc<Any, Any>;
  /** Whether a learner may answer that request; others are refused there. */
  readonly onLearner: (request: unknown) => boolean;
  /** Answers even while the member still replays its log. */
  readonly always: boolean;
} & (
  | { readonly kind: 'unary'; readonly handler: UnaryHandler<Any, Any> }
  | { readonly kind: 'server-stream'; readonly handler: ServerStreamHandler<Any, Any> }
  | { readonly kind: 'bidi'; readonly handler: StreamHandler<Any, Any> }
);
