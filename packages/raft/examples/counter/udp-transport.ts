import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { deserialize, serialize } from 'node:v8';
import type { Message } from '@lockstep/raft';

export interface Transport {
  send(message: Message): void;
  close(): void;
}

/**
 * One datagram for each message, on loopback. Raft repeats what is lost and ignores what is late.
 * `ports` maps member ids to ports; this member's is added once it listens.
 */
export async function openTransport(
  id: number,
  ports: Map<number, number>,
  receive: (message: Message) => void,
): Promise<Transport> {
  const socket = createSocket('udp4', (bytes) => receive(deserialize(bytes) as Message));
  await once(socket.bind(0, '127.0.0.1'), 'listening');
  ports.set(id, socket.address().port);
  return {
    // A message that cannot be sent is a lost message.
    send: (message) =>
      socket.send(serialize(message), ports.get(message.to), '127.0.0.1', () => {}),
    close: () => void socket.close(),
  };
}
