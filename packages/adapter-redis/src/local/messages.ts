// Sends the messages that apply emits to this member's subscribers.
import type { MessageEvent, NotificationEvent } from '../state/notification.ts';
import type { Accepts, PubSub } from './pubsub.ts';

export function publishMessage(pubsub: PubSub, event: MessageEvent): void {
  const { channel, message, sharded, within, about } = event;
  const send = (channels: PubSub, accepts?: Accepts): void =>
    sharded
      ? channels.publishSharded(channel, message, accepts)
      : channels.publishTo(accepts, channel, message);
  if (about === undefined) send(pubsub.of(within));
  else pubsub.about(about, (channels, _, accepts) => send(channels, accepts));
}

export function publishNotification(pubsub: PubSub, notification: NotificationEvent): void {
  const { db, event, key, keyspace, keyevent } = notification;
  pubsub.about(db, (channels, number, accepts) => {
    if (keyspace) channels.publishTo(accepts, `__keyspace@${number}__:${key}`, event);
    if (keyevent) channels.publishTo(accepts, `__keyevent@${number}__:${event}`, key);
  });
}
