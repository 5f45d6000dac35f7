/** The tests' JVMs live for seconds, so the optimizing compiler would cost more than it saves. */
export const JVM_FLAGS = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC'] as const;
