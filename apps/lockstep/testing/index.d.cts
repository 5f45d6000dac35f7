/// <reference lib="esnext.disposable" />

/** A real one-member cluster in a process of its own. Each address is `127.0.0.1:PORT`. */
export interface TestServer extends AsyncDisposable {
  /** The `endpoints` for `@lockstep/client`. */
  readonly etcd: string;
  readonly zookeeper: string;
  readonly redis: string;
  readonly consul: string;
  readonly admin: string;
  /** Takes the lock from its holders, as an expiry would. Rejects if it is not held. */
  expire(name: string): Promise<void>;
  /** Closes all clients' connections and turns new ones away. Leases keep running out. */
  disconnect(): Promise<void>;
  reconnect(): Promise<void>;
  /** Ends the server and deletes its data. The end of this process does that too. */
  stop(): Promise<void>;
}

export function startTestServer(): Promise<TestServer>;
