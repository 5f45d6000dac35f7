import {
  type FileHandle,
  mkdir,
  open,
  readdir,
  rename,
  rm,
  stat,
  statfs,
  writeFile,
} from 'node:fs/promises';
import { dirname, join } from 'node:path';

/** Where a journal keeps its segments. Any call may fail. */
export interface JournalFiles {
  list(): Promise<string[]>;
  sizeOf(name: string): Promise<number>;
  /** Returns the part of `into` that was filled. */
  read(name: string, offset: number, into: Buffer): Promise<Buffer>;
  /** Offset 0 creates the file. It does not sync. Calls must not overlap. */
  write(name: string, offset: number, bytes: Buffer): Promise<void>;
  /** The file appears whole or not at all. */
  writeWhole(name: string, bytes: Buffer): Promise<void>;
  remove(name: string): Promise<void>;
  space(): Promise<{ readonly freeBytes: number; readonly totalBytes: number }>;
}

export function directoryFiles(directory: string): JournalFiles {
  const path = (name: string): string => join(directory, name);
  /** The file of the last write stays open, because the next one usually continues it. */
  let last: { readonly name: string; readonly file: FileHandle } | undefined;
  function closeLast(): void {
    last?.file.close().catch(() => {});
    last = undefined;
  }
  async function write(name: string, offset: number, bytes: Buffer): Promise<void> {
    if (offset === 0 || last?.name !== name) {
      closeLast();
      // If the directory cannot be made, `open` reports it.
      if (offset === 0) await mkdir(directory, 0o700).catch(() => {});
      last = { name, file: await open(path(name), offset === 0 ? 'w' : 'r+', 0o600) };
    }
    const { file } = last;
    for (let at = 0; at < bytes.length;) {
      at += (await file.write(bytes, at, bytes.length - at, offset + at)).bytesWritten;
    }
  }
  return {
    list: () =>
      readdir(directory).catch((error: NodeJS.ErrnoException) =>
        error.code === 'ENOENT' ? [] : Promise.reject(error),
      ),
    sizeOf: async (name) => (await stat(path(name))).size,
    async read(name, offset, into) {
      const file = await open(path(name));
      try {
        return into.subarray(0, (await file.read(into, 0, into.length, offset)).bytesRead);
      } finally {
        file.close().catch(() => {});
      }
    },
    write,
    async writeWhole(name, bytes) {
      try {
        await writeFile(path('rewrite'), bytes, { mode: 0o600, flush: true });
        await rename(path('rewrite'), path(name));
      } catch (error) {
        await rm(path('rewrite'), { force: true });
        throw error;
      }
    },
    remove(name) {
      if (last?.name === name) closeLast();
      return rm(path(name), { force: true });
    },
    async space() {
      const { bavail, blocks, bsize } = await statfs(dirname(directory));
      return { freeBytes: bavail * bsize, totalBytes: blocks * bsize };
    },
  };
}

/** For a program without a data directory. */
export function memoryFiles(): JournalFiles {
  const files = new Map<string, Buffer>();
  const write = async (name: string, offset: number, bytes: Buffer): Promise<void> => {
    const kept = offset === 0 ? [] : [files.get(name)!.subarray(0, offset)];
    files.set(name, Buffer.concat([...kept, bytes]));
  };
  return {
    list: async () => [...files.keys()],
    sizeOf: async (name) => files.get(name)!.length,
    read: async (name, offset, into) => into.subarray(0, files.get(name)!.copy(into, 0, offset)),
    write,
    writeWhole: (name, bytes) => write(name, 0, bytes),
    remove: async (name) => void files.delete(name),
    space: async () => ({ freeBytes: Infinity, totalBytes: Infinity }),
  };
}
