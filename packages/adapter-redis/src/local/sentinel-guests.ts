// A guest uses the Sentinel port without a login. Its subscriptions are kept apart from the real
// ones, so it hears no client's message and writes nothing to the log.
import type { ByteString } from '@lockstep/model';
import { Matcher } from '../wire/glob.ts';
import type { PushReply } from '../wire/reply.ts';

interface Guest {
  deliver(message: PushReply): void;
}

type Subscribed = Readonly<Record<'channel' | 'pattern', Set<ByteString>>>;

const subscribed = new WeakMap<Guest, Subscribed>();

export function guestSubscriptions(guest: Guest): Subscribed {
  if (!subscribed.has(guest)) subscribed.set(guest, { channel: new Set(), pattern: new Set() });
  return subscribed.get(guest)!;
}

export function notifyGuests(
  sessions: Iterable<Guest>,
  channel: ByteString,
  messages: readonly ByteString[],
): void {
  for (const session of sessions) {
    const own = subscribed.get(session);
    if (own === undefined) continue;
    const matcher = new Matcher();
    const patterns = [...own.pattern].filter((one) => matcher.matches(one, channel));
    const heads = patterns.map((pattern) => ['pmessage', pattern]);
    if (own.channel.has(channel)) heads.push(['message']);
    for (const message of messages) {
      for (const head of heads)
        session.deliver({ kind: 'push', items: [...head, channel, message] });
    }
  }
}
