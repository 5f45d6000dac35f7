/** A lock that a row of the lock matrix holds. */
record Hold(Action releasing, Action renewing) {
  interface Action {
    void run() throws Exception;
  }

  Hold(Action releasing) {
    this(releasing, () -> {});
  }

  void release() throws Exception {
    releasing.run();
  }

  void renew() throws Exception {
    renewing.run();
  }
}
