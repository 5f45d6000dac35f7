import { fileURLToPath } from 'node:url';

/** Flags of a member that answers every four-letter word, as the tests' real ZooKeepers do. */
export const ALL_WORDS = ['--zoo-cfg', fileURLToPath(new URL('all-words.cfg', import.meta.url))];
