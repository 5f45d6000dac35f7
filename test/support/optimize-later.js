// V8 11 optimizes 150 functions even in an idle member, which costs as much as its start. With these
// flags it waits for hotter ones, until the process has used 8 seconds of processor time. Import this
// after the command, because flags invalidate its code cache. Long runs keep the defaults.
import { setFlagsFromString } from 'node:v8';

function optimize(budget, ticks, bytes) {
  setFlagsFromString(`--interrupt-budget=${budget} --ticks-before-optimization=${ticks}`);
  setFlagsFromString(`--max-bytecode-size-for-early-opt=${bytes}`);
}

optimize(135_168, 6, 0);
const untilBusy = setInterval(() => {
  if (process.cpuUsage().user < 8e6) return;
  clearInterval(untilBusy);
  // A member's own values: see apps/lockstep/src/member/compile-early.ts.
  optimize(8000, 3, 81);
}, 1000).unref();
