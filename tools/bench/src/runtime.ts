/** Members run on the same Node.js as the benchmark, and their speed depends on its version. */
export function printRuntime(): void {
  console.log(`Node.js ${process.versions.node}`);
}
