import { TALLY } from './tally.ts';

export const JVM_FLAGS: readonly string[] = [
  // The tests' JVMs live for seconds, so the optimizing compiler would cost more than it saves.
  '-XX:TieredStopAtLevel=1',
  '-XX:+UseSerialGC',
  // Each JVM counts itself with an empty log file.
  ...(TALLY === undefined ? [] : [`-Xlog:all=off:file=${TALLY}/jvm-%p-%t`]),
];
