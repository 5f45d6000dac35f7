import { setImmediate as microtasks } from 'node:timers/promises';

interface Task {
  readonly at: number;
  readonly run: () => void;
  readonly isClient: boolean;
}

/** Test files share the clock, so an earlier file's client may still clear a real timer. */
const clear = (timer) => (timer?.clear ? timer.clear() : clearTimeout(timer));

/** One clock for a member and a process of clients. Only that process can be blocked. */
export class VirtualTime {
  now = 1;
  blockedUntil = 0;
  /** The clients' timers that would keep their process running. */
  readonly referenced = new Set<object>();
  readonly #tasks: Task[] = [];

  at(at: number, run: () => void, isClient = false) {
    const task = { at, run, isClient };
    this.#tasks.splice(this.#tasks.findLastIndex((one) => one.at <= at) + 1, 0, task);
    return () => {
      const index = this.#tasks.indexOf(task);
      if (index >= 0) this.#tasks.splice(index, 1);
    };
  }

  sleep = (ms: number) => new Promise<void>((done) => this.at(this.now + ms, done, true));

  /** Runs tasks until the program has ended. */
  async run(program: Promise<void>, limitMs: number) {
    let isOver = false;
    const end = () => {
      isOver = true;
    };
    program.then(end, end);
    await microtasks();
    while (!isOver) {
      const due = (task: Task) => Math.max(task.at, task.isClient ? this.blockedUntil : 0);
      const free = this.#tasks.findIndex((task) => !task.isClient && task.at < this.blockedUntil);
      const [task] = this.#tasks.splice(Math.max(free, 0), 1);
      if (task === undefined || task.at > limitMs) throw new Error('the program hangs');
      this.now = Math.max(this.now, due(task));
      task.run();
      if (task.isClient) await microtasks();
    }
    await program;
  }

  #timer(run: () => void, ms: number, repeats = false) {
    let [cancel, isReferenced]: [(() => void) | undefined, boolean] = [undefined, true];
    const note = (wanted = isReferenced) => {
      isReferenced = wanted;
      this.referenced[cancel && isReferenced ? 'add' : 'delete'](timer);
      return timer;
    };
    const fire = () => [repeats ? timer.refresh() : timer.clear(), run()];
    const timer = {
      ref: () => note(true),
      unref: () => note(false),
      clear: () => {
        cancel = void cancel?.();
        return note();
      },
      refresh: () => {
        cancel?.();
        cancel = this.at(this.now + ms, fire, true);
        return note();
      },
    };
    return timer.refresh();
  }

  readonly clientClock = {
    now: () => this.now,
    setTimeout: (run: () => void, ms: number) => this.#timer(run, ms),
    setInterval: (run: () => void, ms: number) => this.#timer(run, ms, true),
    setImmediate: (run: () => void) => this.#timer(run, 0),
    clearTimeout: clear,
    clearInterval: clear,
  };

  readonly memberPorts = {
    clock: {
      monotonicMs: () => this.now,
      wallMs: () => Math.floor(this.now),
      setTimer: (ms: number, run: () => void) => ({ cancel: this.at(this.now + ms, run) }),
    },
    scheduler: { post: (run: () => void) => void this.at(this.now, run) },
  };
}
