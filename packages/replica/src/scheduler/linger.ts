import { countLate } from '@lockstep/model';
import type { SchedulerPorts } from './flow-scheduler.ts';
import type { Task } from './tasks.ts';

interface Lingering {
  readonly isThrottled: boolean;
  readonly backlog: number;
  run(task: Task): void;
}

/** Calls `close` once the flow's tasks have finished, or after `leftMs`. */
export function linger(
  flow: Lingering,
  clock: SchedulerPorts['clock'],
  leftMs: number,
  close: () => void,
): void {
  const giveUp = (): void => {
    if (flow.isThrottled && flow.backlog > 0) countLate('withdrawn');
    close();
  };
  const timer = leftMs > 0 && clock.setTimer?.(leftMs, giveUp);
  if (!timer) {
    giveUp();
    return;
  }
  const last = (): void => {
    if (flow.backlog > 1) flow.run(last);
    else {
      timer.cancel();
      close();
    }
  };
  flow.run(last);
}
