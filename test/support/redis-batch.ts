// Sends a large batch of Redis commands, at little cost to this process: the batch is encoded in
// advance, and its replies are not parsed.
import { connect } from 'node:net';
import type { Words } from '../../tools/simulator/src/wire/resp.ts';
import { encode } from './redis.ts';

const END = 'end of the batch';
const END_REPLY = `$${END.length}\r\n${END}\r\n`;
const SILENCE_MS_MAX = 300_000;

export const encodeBatch = (commands: readonly Words[]): Buffer =>
  Buffer.concat([...commands, ['ECHO', END]].map(encode));

export const inMulti = (commands: readonly Words[]): Words[] => [['MULTI'], ...commands, ['EXEC']];

/** Returns all replies as RESP text. It uses a new connection, and rejects if that closes early. */
export const sendBatch = (port: number, batch: Buffer): Promise<string> =>
  sendBatches(port, [batch]);

/** Like `sendBatch`. Each batch is sent when the one before it has been answered. */
export function sendBatches(port: number, batches: readonly Buffer[]): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = connect({ port, host: '127.0.0.1', noDelay: true }).setEncoding('latin1');
    let [replies, tail, answered] = ['', '', 0];
    socket.on('data', (text: string) => {
      replies += text;
      tail = (tail + text.slice(-200)).slice(-200);
      if (!tail.endsWith(END_REPLY)) return;
      tail = '';
      if (++answered < batches.length) return void socket.write(batches[answered]!);
      resolve(replies.slice(0, -END_REPLY.length));
      socket.destroy();
    });
    socket.setTimeout(SILENCE_MS_MAX, () => socket.destroy());
    socket.on('error', reject);
    socket.on('close', () => reject(new Error(`the connection closed after: ${tail}`)));
    socket.write(batches[0]!);
  });
}

/** Like `sendBatch`. It rejects at any error reply, and unless the replies contain `wanted`. */
export async function expectBatch(port: number, batch: Buffer, wanted = ''): Promise<void> {
  const replies = await sendBatch(port, batch);
  const failure = /^-.*/m.exec(replies)?.[0];
  if (failure !== undefined) throw new Error(failure);
  if (!replies.includes(wanted)) throw new Error(`the replies lack ${JSON.stringify(wanted)}`);
}
