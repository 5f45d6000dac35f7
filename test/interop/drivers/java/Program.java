/** One copy of a program of the ordinary day. */
abstract class Program {
  interface Step {
    void run() throws Exception;
  }

  private Step step;
  String id;
  boolean hasFailed;
  boolean hasRestarted;

  abstract Step open(String recipe, String address, String name, int copy) throws Exception;

  void report(String kind, Object text) {
    System.out.println(id + " saw " + kind + " " + text);
  }

  static void work() throws InterruptedException {
    Thread.sleep(50);
  }

  /** Works under the lock that the copies share. The mode is `exclusive` or `shared`. */
  void hold(String mode) throws InterruptedException {
    report("holds", mode);
    try {
      work();
    } finally {
      report("releases", mode);
    }
  }

  void open(String id, String recipe, String address, String name, int copy) throws Exception {
    this.id = id;
    step = open(recipe, address, name, copy);
  }

  void step() throws Exception {
    run(false);
  }

  void resume() throws Exception {
    run(true);
  }

  private void run(boolean isAfterRestart) throws Exception {
    hasRestarted = isAfterRestart;
    try {
      step.run();
      hasFailed = false;
    } catch (Throwable failure) {
      hasFailed = true;
      throw failure;
    }
  }
}
