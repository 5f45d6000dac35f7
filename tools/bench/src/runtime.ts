const REFERENCE_MAJOR = 26;

/** Members run on the same Node.js as the benchmark, and their speed depends on its version. */
export function printRuntime(): void {
  const isReference = process.version.startsWith(`v${REFERENCE_MAJOR}.`);
  const note = isReference ? '' : `, not the reference for benchmarks (Node.js ${REFERENCE_MAJOR})`;
  console.log(`Node.js ${process.versions.node}${note}`);
}
