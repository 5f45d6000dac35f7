import { expect, test } from 'vitest';
import { flatMeasures } from '../src/admin/measures.ts';
import { OpCode } from '../src/wire/opcodes.ts';
import { body } from './frames.ts';
import { ServerWorld } from './server-world.ts';

const measured = ({ server }: ServerWorld) => Object.fromEntries(flatMeasures(server));

test('of what a closed connection leaves, writes are carried out and reads dropped', () => {
  const world = new ServerWorld();
  const client = world.connect();
  client.send(OpCode.Create, body.create('/a'));
  client.send(OpCode.Exists, body.read('/a'));
  client.send(OpCode.Exists, body.read('/a'));
  client.session.close();
  const counts = { stale_requests: 3, stale_requests_dropped: 2, stale_replies: 1 };
  expect(measured(world)).toMatchObject(counts);
});

test('a connection is certain to be dropped while the throttle has no token', () => {
  const connectionThrottle = { tokens: 1, refillMs: 1000, refillTokens: 1 };
  const world = new ServerWorld({ connectionThrottle });
  expect(measured(world).connection_drop_probability).toBe(0);
  world.dial();
  expect(measured(world).connection_drop_probability).toBe(1);
  world.time.advance(1000);
  expect(measured(world).connection_drop_probability).toBe(0);
});

test('requests, waits of a crowded member and watchers that left are counted', () => {
  const world = new ServerWorld({ outstandingMax: 1 });
  const [watcher, writer] = [world.connect(), world.connect()];
  watcher.ask(OpCode.Exists, body.read('/b', true));
  writer.ask(OpCode.Create, body.create('/a'));
  for (const { session } of [watcher, writer]) session.close();
  expect(measured(world)).toMatchObject({
    prep_processor_request_queued: 2,
    request_throttle_wait_count: 1,
    dead_watchers_cleared: 1,
  });
});
