/** Flags of a member that answers every four-letter word, as the tests' real ZooKeepers do. */
export const ALL_WORDS = ['--zookeeper-words', '*'];
