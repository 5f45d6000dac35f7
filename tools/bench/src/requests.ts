// Load through the tests' Redis and ZooKeeper clients. An error reply rejects, and the requests of
// one iteration of the event loop leave in one write.
import type { Socket } from 'node:net';
import { CLOSED, encode, RawClient } from '../../../test/support/redis.ts';
import { body, type Frame, Op, type ZooKeeper } from '../../../test/support/zookeeper.ts';

export const RELEASE =
  'if redis.call("get",KEYS[1]) == ARGV[1] then return redis.call("del",KEYS[1]) else return 0 end';
export const NODE_EXISTS = -110;

function corkForIteration(socket: Socket): void {
  if (socket.writableCorked > 0) return;
  socket.cork();
  setImmediate(() => socket.uncork());
}

/** Returns the reply as RESP text, without its last line break. */
export async function askRedis(client: RawClient, command: Buffer | string[]): Promise<string> {
  corkForIteration(client.socket);
  client.write(Array.isArray(command) ? encode(command) : command);
  const reply = await client.next();
  if (reply === CLOSED || reply[0] === '-') throw new Error(reply.trimEnd());
  return reply.slice(0, -2);
}

/** Pipelines the commands on a connection of their own. */
export async function askRedisAt(port: number, commands: string[][]): Promise<string[]> {
  const client = await RawClient.open(port);
  return Promise.all(commands.map((one) => askRedis(client, one))).finally(() => client.close());
}

export async function expectReply(reply: Promise<string>, wanted: string): Promise<void> {
  if ((await reply) !== wanted) throw new Error(`${await reply} instead of ${wanted}`);
}

export async function askZooKeeper(
  session: ZooKeeper,
  op: number,
  request: Buffer = body.none(),
  toleratedError = 0,
): Promise<Frame> {
  corkForIteration(session.socket);
  const reply = await session.call(op, request);
  // The client keeps every frame for tests to inspect.
  session.frames.length = 0;
  if (reply.error === 0 || reply.error === toleratedError) return reply;
  throw new Error(`ZooKeeper error ${reply.error}`);
}

/** Resets the socket afterwards, because thousands in TIME_WAIT would use up the ports. */
export async function endSession(session: ZooKeeper): Promise<void> {
  await askZooKeeper(session, Op.closeSession);
  if (!session.socket.destroyed) session.socket.resetAndDestroy();
}
