/** The part of the package that these tests use; it ships no types. */
declare module 'node-zookeeper-client' {
  interface WatchedEvent {
    getName(): string;
  }

  export interface Stat {
    readonly czxid: Buffer;
    readonly ephemeralOwner: Buffer;
  }

  type Done<T> = (error: Error | null, value: T) => void;

  export interface Client {
    getSessionId(): Buffer;
    exists(path: string, watcher: (() => void) | undefined, done: Done<Stat | null>): void;
    getChildren(path: string, done: Done<string[]>): void;
    remove(path: string, done: Done<void>): void;
    connect(): void;
    close(): void;
    once(event: 'connected' | 'disconnected', listener: () => void): void;
    create(
      path: string,
      data: Buffer,
      mode: number,
      done: (error: Error | null, path: string) => void,
    ): void;
    getData(path: string, watcher: (event: WatchedEvent) => void, done: () => void): void;
    setData(path: string, data: Buffer, done: () => void): void;
  }

  const zookeeper: {
    readonly CreateMode: Record<'PERSISTENT' | 'EPHEMERAL' | 'EPHEMERAL_SEQUENTIAL', number>;
    createClient(addresses: string, options: { sessionTimeout: number }): Client;
  };
  export default zookeeper;
}
