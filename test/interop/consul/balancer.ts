import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { onTestFinished } from 'vitest';

/** A TCP load balancer. Each connection goes to the first of `targets` that accepts it. */
export class Balancer {
  targets: readonly string[] = [];
  address = '';
  readonly #sockets = new Set<Socket>();

  static async start(targets: readonly string[]): Promise<Balancer> {
    const balancer = new Balancer();
    balancer.targets = targets;
    const server = createServer((client) =>
      balancer.#forward(balancer.#own(client), balancer.targets),
    );
    await once(server.listen(0, '127.0.0.1'), 'listening');
    balancer.address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    onTestFinished(() => {
      server.close();
      for (const socket of balancer.#sockets) socket.destroy();
    });
    return balancer;
  }

  #own(socket: Socket): Socket {
    this.#sockets.add(socket);
    return socket.on('error', () => {}).on('close', () => this.#sockets.delete(socket));
  }

  #forward(client: Socket, [target, ...others]: readonly string[]): void {
    if (target === undefined) {
      client.destroy();
      return;
    }
    const member = this.#own(connect(Number(target.split(':')[1]), '127.0.0.1'));
    const tryNext = (): void => this.#forward(client, others);
    member.once('close', tryNext).once('connect', () => {
      member.off('close', tryNext).once('close', () => client.destroy());
      client.once('close', () => member.destroy());
      client.pipe(member).pipe(client);
    });
  }
}
