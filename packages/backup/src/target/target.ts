export type Bytes = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

export interface StoredFile {
  readonly name: string;
  readonly size: number;
}

/**
 * Where an archive is kept. A name is a path such as `cluster/log/piece`. Every method rejects with
 * a `TargetError`, with the reason of its signal, or with the error of the bytes that it was given.
 */
export interface Target {
  /** The address for messages. It holds no secret. */
  readonly url: string;
  /**
   * Stores all of `bytes` durably, or nothing. Returns false and changes nothing if the name is
   * taken, which can be by an earlier attempt whose reply was lost.
   */
  put(name: string, bytes: Bytes, signal?: AbortSignal): Promise<boolean>;
  get(name: string, signal?: AbortSignal): AsyncIterable<Uint8Array>;
  /**
   * The files at any depth whose names begin with `prefix`, sorted by name. Names up to `after` may
   * be left out.
   */
  list(prefix: string, signal?: AbortSignal, after?: string): Promise<StoredFile[]>;
  /** Deleting a missing file succeeds. */
  delete(name: string, signal?: AbortSignal): Promise<void>;
  /** Releases idle connections. */
  close(): void;
}

export type TargetFault = 'missing' | 'full' | 'denied' | 'unreachable' | 'busy' | 'failed';

const ADVICE: Readonly<Record<TargetFault, string>> = {
  missing: '',
  full: '; free space there, or keep backups for a shorter time',
  denied: '; check the credentials and permissions',
  unreachable: '; check the address and the network',
  busy: '; the target is busy or failing, so try again later',
  failed: '',
};

export class TargetError extends Error {
  readonly fault: TargetFault;

  /** `action` is like `write s3://bucket/name`. */
  constructor(fault: TargetFault, action: string, why: string) {
    super(`cannot ${action}: ${why}${ADVICE[fault]}`);
    this.fault = fault;
  }

  /** Such an error says nothing about the file, however often it repeats. */
  get isTemporary(): boolean {
    return this.fault === 'unreachable' || this.fault === 'busy';
  }
}

/** The target answered, but did not give a file that it has. */
export const isRefusal = (error: unknown): error is TargetError =>
  error instanceof TargetError && error.fault !== 'missing' && !error.isTemporary;

/** Whether the beginning of one of these files can be read. */
export async function readsAny(
  target: Pick<Target, 'get'>,
  names: readonly string[],
): Promise<boolean> {
  for (const name of names) {
    try {
      for await (const _ of target.get(name)) return true;
    } catch (error) {
      if (!(error instanceof TargetError) || error.isTemporary) throw error;
    }
  }
  return false;
}

/** No part is empty or begins with a dot, so a name cannot leave the target. */
export const isName = (name: string): boolean => /^\w[\w.-]*(\/\w[\w.-]*)*$/.test(name);

export function checkName(name: string): string {
  if (!isName(name)) throw new RangeError(`${JSON.stringify(name)} is not a name in an archive`);
  return name;
}

export const byName = (a: StoredFile, b: StoredFile): number => (a.name < b.name ? -1 : 1);

export async function readAll(bytes: Bytes): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of bytes) chunks.push(chunk);
  return Buffer.concat(chunks);
}
