import java.time.Duration;

/** The Java guide's file in the ordinary day. */
class GuideProgram extends Program {
  Step open(String recipe, String address, String name, int copy) {
    var client = Locks.connect(WithGuide.builder(address));
    return () -> {
      try {
        Locks.withLock(client, name, Duration.ofMinutes(1), token -> {
          hold("exclusive");
          return null;
        });
      } catch (Locks.LostException lost) {
        report("lost-hold", lost.getCause());
        throw lost;
      }
    };
  }
}
