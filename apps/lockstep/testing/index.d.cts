/// <reference lib="esnext.disposable" />

/** A real one-member cluster in a process of its own. Each address is `127.0.0.1:PORT`. */
export interface TestServer extends AsyncDisposable {
  /** The `endpoints` for `@lockstep/client`. */
  readonly etcd: string;
  readonly zookeeper: string;
  readonly redis: string;
  readonly consul: string;
  readonly admin: string;
  /**
   * Takes a lock, a job's run or a group's partitions from the holders, as an expiry would. Rejects
   * if nothing is held.
   */
  expire(name: string): Promise<void>;
  /** Runs a job for its next due time now. Resolves when an instance has begun that run. */
  makeDue(name: string): Promise<void>;
  /** Closes all clients' connections and turns new ones away. Leases keep running out. */
  disconnect(): Promise<void>;
  reconnect(): Promise<void>;
  /** Ends the server and deletes its data. The end of this process does that too. */
  stop(): Promise<void>;
}

export function startTestServer(): Promise<TestServer>;
