import { SINCE } from '@lockstep/model';
import { RedisConnection, type RespValue } from './redis-connection.ts';
import { RedisProtocolClient } from './redis-protocol-client.ts';

/** Election timeouts for which the subscribers of a silent member still count, less a margin. */
const COUNTED_TIMEOUTS = 3;

/**
 * SubscriptionCounts: subscribes at one member and, once that is confirmed, counts the subscribers
 * at another. The count may miss the subscription only if its connection is gone.
 */
export class RedisSubscriberCounter extends RedisProtocolClient {
  protected use(asker: RedisConnection): void {
    const { members, stream, world, settings } = this.context;
    const adapters = members.pick(stream, false);
    const level = adapters?.node.replica?.state.featureLevel ?? 0;
    if (adapters === undefined || level < SINCE.lockLifetimes) {
      this.done(300);
      return;
    }
    const channel = this.unique();
    const endUs = world.nowUs + COUNTED_TIMEOUTS * settings.electionMs * 1000;
    const question = stream.chance(0.5) ? ['PUBSUB', 'NUMSUB', channel] : ['PUBLISH', channel, ''];
    const subscriber = new RedisConnection(adapters, { closed: () => {}, surplus: () => {} });
    const finish = (): void => {
      subscriber.close();
      this.done(300);
    };
    const counted = (value: RespValue | undefined): void => {
      const count = Array.isArray(value) ? value[1] : value;
      if (count === 1) this.count('subscriber counted');
      if (count !== 0 || world.nowUs > endUs || !subscriber.isOpen) {
        finish();
        return;
      }
      subscriber.ask(['PING'], (pong) => {
        if (pong !== undefined) world.fail('SubscriptionCounts', `${question.join(' ')} is 0`);
        finish();
      });
    };
    subscriber.ask(['SUBSCRIBE', channel], (confirmation) => {
      if (Array.isArray(confirmation) && asker.isOpen) asker.ask(question, counted);
      else finish();
    });
  }
}
