package lockstep.client;

import static java.util.concurrent.TimeUnit.NANOSECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;

import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;

/** A client's threads. They end when they are idle, so nothing needs to shut them down. */
final class Threads {
  interface Task {
    void run() throws InterruptedException;
  }

  private final ScheduledThreadPoolExecutor timers = new ScheduledThreadPoolExecutor(1, Threads::daemon);
  private final ThreadPoolExecutor own = pool(0, Integer.MAX_VALUE, new SynchronousQueue<>());
  private final ThreadPoolExecutor chores = pool(8, 8, new LinkedBlockingQueue<>());
  private final ThreadPoolExecutor logs = pool(1, 1, new LinkedBlockingQueue<>(10_000));
  /** Its one thread is the only one that is no daemon. */
  private final ThreadPoolExecutor keeper = new ThreadPoolExecutor(0, 1, 0, SECONDS, new LinkedBlockingQueue<>(),
      Thread.ofPlatform().name("lockstep-workers").daemon(false).inheritInheritableThreadLocals(false).factory());

  Threads() {
    timers.setRemoveOnCancelPolicy(true);
    timers.setKeepAliveTime(10, SECONDS);
    timers.allowCoreThreadTimeOut(true);
    logs.setRejectedExecutionHandler(new ThreadPoolExecutor.DiscardOldestPolicy());
  }

  /** The action must not block, because it would delay the signals of all holds. */
  Future<?> after(long delay, Runnable action) {
    return timers.schedule(action, delay, NANOSECONDS);
  }

  /** Runs a task on a thread of its own. */
  void start(Task task) {
    own.execute(() -> run(task));
  }

  /** Runs a request for one hold. They share a few threads, because an outage gives every hold one. */
  void chore(Task task) {
    chores.execute(() -> run(task));
  }

  /** Keeps the JVM from exiting until then, which virtual threads do not. */
  void keepAlive(CompletableFuture<Void> until) {
    Runnable wait = until::join;
    keeper.execute(wait);
    until.thenRun(() -> keeper.remove(wait));
  }

  /** Writes a log record later, so that a slow appender delays no renewal. */
  void log(Runnable record) {
    logs.execute(record);
  }

  private static void run(Task task) {
    try {
      task.run();
    } catch (InterruptedException stop) {
      Thread.currentThread().interrupt();
    }
  }

  private static ThreadPoolExecutor pool(int least, int most, BlockingQueue<Runnable> queue) {
    var pool = new ThreadPoolExecutor(least, most, 10, SECONDS, queue, Threads::daemon);
    pool.allowCoreThreadTimeOut(true);
    return pool;
  }

  private static Thread daemon(Runnable work) {
    var thread = new Thread(null, work, "lockstep", 0, false);
    thread.setDaemon(true);
    return thread;
  }
}
