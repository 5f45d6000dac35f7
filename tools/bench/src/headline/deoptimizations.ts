// A warm member keeps its optimized code. If V8 discards one function again and again, some object
// has an unstable shape, and the member compiles instead of serving.
import type { Side } from '../sides.ts';

export const TRACE_FLAG = '--trace-deopt';

/** More deoptimizations of one function in one member, during a row's turns, are a loop. */
const USUAL_MAX = 5;
const OUTPUT_MAX = 16 * 1024 * 1024;
const BAILOUT =
  /\[bailout \(kind: [\w-]+, reason: (.*?)\): begin\. .*?<JSFunction (.*?) ?\(sfi = (\w+)\)/g;
/** The bundle gives `#private` members a suffix. */
const SUFFIX = /\$[0-9a-f]{9,}/;

/** Describes each function that `trace`, the output of `TRACE_FLAG`, shows in a loop. */
export function loopsIn(trace: string): string[] {
  const byFunction = Map.groupBy(trace.matchAll(BAILOUT), ([, , , address]) => address);
  return [...byFunction.values()]
    .filter((bailouts) => bailouts.length > USUAL_MAX)
    .map((bailouts) => {
      const [, reason, name] = bailouts.at(-1)!;
      return `${name!.replace(SUFFIX, '') || '(anonymous)'} ${bailouts.length} times (${reason})`;
    });
}

/** Returns a function that reports the loops since this call, one line for each. */
export function watchDeoptimizations({ cluster }: Side): () => string[] {
  const members = cluster?.members ?? [];
  for (const member of members) Object.assign(member, { output: '', outputMax: OUTPUT_MAX });
  return () =>
    members.flatMap(({ name, output }) =>
      loopsIn(output).map((loop) => `  ${name} deoptimized ${loop}`),
    );
}
