import type { DataDirectory } from '@lockstep/storage';
import type { MemberDirectory } from '../options.ts';

export function memberDirectoryOf(directory: DataDirectory): MemberDirectory {
  return {
    get image() {
      return directory.image;
    },
    nextIncarnation: (done) => directory.nextIncarnation(done),
    switchImage: (name, done) => directory.setImage(name, done),
  };
}
