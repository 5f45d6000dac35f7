import {
  type Bytes,
  byName,
  checkName,
  readAll,
  type StoredFile,
  type Target,
  TargetError,
} from './target.ts';

/** A target for tests, which may read and change `files`. */
export class MemoryTarget implements Target {
  readonly url = 'memory:';
  readonly files = new Map<string, Buffer>();

  async put(name: string, bytes: Bytes, signal?: AbortSignal): Promise<boolean> {
    checkName(name);
    const content = await readAll(bytes);
    signal?.throwIfAborted();
    if (this.files.has(name)) return false;
    this.files.set(name, content);
    return true;
  }

  async *get(name: string, signal?: AbortSignal): AsyncGenerator<Uint8Array> {
    signal?.throwIfAborted();
    const content = this.files.get(checkName(name));
    if (content === undefined) throw new TargetError('missing', `read ${name}`, 'no such file');
    yield content;
  }

  async list(prefix: string, signal?: AbortSignal): Promise<StoredFile[]> {
    signal?.throwIfAborted();
    return [...this.files]
      .filter(([name]) => name.startsWith(prefix))
      .map(([name, content]) => ({ name, size: content.length }))
      .sort(byName);
  }

  async delete(name: string, signal?: AbortSignal): Promise<void> {
    signal?.throwIfAborted();
    this.files.delete(checkName(name));
  }

  close(): void {}
}
