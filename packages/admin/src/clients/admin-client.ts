// The admin port's own connections are clients too, so that its listings get only their share.

import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { certificateNameOf, createSlicer, httpBytesOf } from '@lockstep/listener';
import type { Sliced } from '@lockstep/model';
import { countWork, WORK } from '@lockstep/model';
import type { Client, Clients } from '@lockstep/replica';

export const ADMIN = 'admin';

/** A flow reads the clock after each step, which costs more than visiting one record. */
const STEPS_AT_ONCE = 16;

const known = new WeakMap<Socket, Client>();
const libraries = new WeakMap<Socket, string | undefined>();
/** For a replica without a scheduler. */
const slicer = createSlicer();

export const clientOf = (socket: Socket): Client | undefined => known.get(socket);

/** Call it for each request. */
export function countRequest(clients: Clients, { socket, headers }: IncomingMessage): void {
  const client = known.get(socket) ?? connect(clients, socket);
  if (client.requests === 0) libraries.set(socket, headers['user-agent']);
  client.requests++;
  countBytes(socket);
}

export function countBytes(socket: Socket): void {
  const client = known.get(socket);
  if (client === undefined) return;
  client.bytesIn = socket.bytesRead;
  client.bytesOut = socket.bytesWritten ?? client.bytesOut;
}

export function connect(clients: Clients, socket: Socket): Client {
  const client = clients.connect({
    protocol: ADMIN,
    host: socket.remoteAddress ?? '',
    port: socket.remotePort,
    describe: () => ({ library: libraries.get(socket) }),
    certificateName: certificateNameOf(socket),
    heldBytes: () => httpBytesOf(socket),
    close: () => void socket.destroy(),
  });
  known.set(socket, client);
  if (socket.destroyed) client.end();
  socket.once('close', () => {
    countBytes(socket);
    client.end();
  });
  return client;
}

/** Runs long work for a connection. It is abandoned when the connection closes. */
export function runFor<T>(socket: Socket, work: Sliced<T>, done: (result: T) => void): void {
  const flow = known.get(socket)?.newFlow();
  if (flow === undefined) {
    slicer.run(work, done, () => socket.destroyed);
    return;
  }
  flow.read('admin slice', 0, () => {
    for (let steps = 0; steps < STEPS_AT_ONCE; steps++) {
      countWork(WORK.item);
      const step = work.next();
      if (step.done !== true) continue;
      flow.close();
      done(step.value);
      return false;
    }
    return true;
  });
}

/** Runs one step for a connection when that is fair. Undefined if the connection closes first. */
export function inFlow<T>(socket: Socket, step: () => T): Promise<T | undefined> {
  const flow = known.get(socket)?.newFlow();
  return new Promise((resolve, reject) => {
    if (flow === undefined) return resolve(step());
    const closed = (): void => resolve(undefined);
    if (socket.destroyed) return closed();
    socket.once('close', closed);
    flow.read('admin step', 0, () => {
      socket.off('close', closed);
      flow.close();
      try {
        resolve(step());
      } catch (error) {
        reject(error);
      }
    });
  });
}
