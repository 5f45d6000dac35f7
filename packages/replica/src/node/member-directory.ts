import type { DataDirectory } from '@lockstep/storage';
import type { MemberDirectory } from '../options.ts';

export function memberDirectoryOf(directory: DataDirectory): MemberDirectory {
  return {
    get checkpoint() {
      return directory.checkpoint;
    },
    nextIncarnation: (done) => directory.nextIncarnation(done),
    switchCheckpoint: (name, done) => directory.setCheckpoint(name, done),
  };
}
