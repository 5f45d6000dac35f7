import type { LoadClient } from './load.ts';
import { ZooKeeperConnection } from './zookeeper-client.ts';

export type ZooKeeperLoad = 'set' | 'get' | 'create' | 'ephemeral' | 'connect';

const failure = (error: number): Error | undefined =>
  error === 0 ? undefined : new Error(`ZooKeeper error ${error}`);

/** Makes node names unique within this process. */
let paths = 0;

export function zookeeperClient(
  port: number,
  id: number,
  kind: ZooKeeperLoad,
  value: Buffer,
): LoadClient {
  if (kind === 'connect') return connecting(port);
  const connection = new ZooKeeperConnection(port);
  const isOneNode = kind === 'set' || kind === 'get';
  const path = isOneNode ? `/bench-${id}` : `/bench-${kind}-${++paths}`;
  let step = -1;
  return {
    next(done) {
      const answer = (error: number): void => done(failure(error));
      step++;
      if (step === 0) connection.create(path, value, answer);
      else if (kind === 'set') connection.setData(path, value, answer);
      else if (kind === 'get') connection.getData(path, answer);
      else if (kind === 'create') connection.create(`${path}/${step}`, value, answer);
      else if (step % 2 === 1) connection.createEphemeral(`${path}/mine`, value, answer);
      else connection.delete(`${path}/mine`, answer);
    },
    close: () => connection.close(),
  };
}

/** Each operation opens and closes a session. */
function connecting(port: number): LoadClient {
  return {
    next: (done) => new ZooKeeperConnection(port).end((error) => done(failure(error))),
    close: () => undefined,
  };
}
