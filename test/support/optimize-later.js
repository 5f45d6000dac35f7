// V8 11 optimizes 150 functions even in an idle member, which costs as much as its start. With these
// flags it waits for hotter ones, until the process has used 8 seconds of processor time. Import this
// after the command, because flags invalidate its code cache. Long runs keep the defaults.
import { setFlagsFromString } from 'node:v8';

const optimize = (ticks, bytes) =>
  setFlagsFromString(
    `--ticks-before-optimization=${ticks} --max-bytecode-size-for-early-opt=${bytes}`,
  );

optimize(20, 0);
const untilBusy = setInterval(() => {
  if (process.cpuUsage().user < 8e6) return;
  clearInterval(untilBusy);
  optimize(3, 81);
}, 1000).unref();
