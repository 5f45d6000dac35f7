import type { EtcdServer } from '../local/server.ts';
import type { Call, Done } from '../wire/call.ts';
import { inside, runSteps, type Steps } from '../wire/steps.ts';

/** A reply of this size is made at once. One for each stream of a connection fits its buffers. */
export const SMALL_REPLY_BYTES = 12 * 1024;
/** A member makes only a few replies above this size at a time. */
const SHARED_BYTES_MIN = 2 * 1024 * 1024;

/**
 * Makes a reply of about `bytes` in steps, once the client has read enough of its earlier ones. So
 * a client that asks faster than it reads is slowed, and the member's memory stays bounded.
 */
export function answerLarge<T>(
  server: EtcdServer,
  call: Call,
  bytes: number,
  steps: Steps<T>,
  done: Done<T>,
): void {
  const { client, replies, longWork } = server.connectionOf(call);
  function* whenRead(): Steps<T> {
    // Only the calls of a real connection report that their reply has left.
    if (call.connection !== undefined) {
      yield (resume) => call.onCancelled(replies.enter(client, bytes, resume));
    }
    return yield* bytes < SHARED_BYTES_MIN ? steps : inside(server.largeReplies, client, steps);
  }
  runSteps(longWork, call, whenRead(), done);
}
