package lockstep.client;

import static java.util.Objects.requireNonNull;
import static java.util.concurrent.TimeUnit.NANOSECONDS;

import java.net.InetAddress;
import java.net.UnknownHostException;
import java.time.Duration;

/** The options of a lock, a semaphore or an election. They are immutable: each method returns a copy. */
public final class LockOptions {
  /** 146 years, which can still be added to the clock. */
  static final long FOREVER = Long.MAX_VALUE / 2;
  /** The Node.js client takes a key whose value begins with this for a reader. */
  private static final String READER_MARK = "lockstep/shared ";
  private static final LockOptions DEFAULTS = new LockOptions(15 * Clock.SECOND, 0, FOREVER, hostAndProcess());

  /** In nanoseconds. A margin of 0 stands for the default. */
  final long ttl, margin, wait;
  final String owner;

  private LockOptions(long ttl, long margin, long wait, String owner) {
    this.ttl = ttl;
    this.margin = margin;
    this.wait = wait;
    this.owner = owner;
  }

  /** Returns a TTL of 15 seconds, a margin of a third of the TTL, no limit to the wait, and the owner hostname:pid. */
  public static LockOptions defaults() {
    return DEFAULTS;
  }

  /** Sets how long the lock outlives its last renewal. It is rounded up to seconds, and the cluster may raise it. */
  public LockOptions withTtl(Duration ttl) {
    return new LockOptions(Arguments.nanos("ttl", ttl, 1000), margin, wait, owner);
  }

  /** Sets how long before a possible expiry the holder is signalled: the time that its work has to stop. */
  public LockOptions withMargin(Duration margin) {
    return new LockOptions(ttl, Arguments.nanos("margin", margin, 1), wait, owner);
  }

  /** Limits the wait in the queue, which then ends with a {@link LockBusyException}. */
  public LockOptions withWait(Duration wait) {
    Arguments.require(!requireNonNull(wait, "wait").isNegative(), "wait must not be negative");
    return new LockOptions(ttl, margin, Math.min(NANOSECONDS.convert(wait), FOREVER), owner);
  }

  /** Sets the name that the console shows, and that {@link LockstepClient#leader} returns. */
  public LockOptions withOwner(String owner) {
    Arguments.require(!Arguments.text("owner", owner).startsWith(READER_MARK),
        "owner must not begin with \"" + READER_MARK + "\", a reader's mark");
    Arguments.require(!Claim.PERMITS_IN_VALUE.matcher(owner).lookingAt(), "owner must not begin with \"semaphore/NUMBER \", a semaphore's mark");
    return new LockOptions(ttl, margin, wait, owner);
  }

  private static String hostAndProcess() {
    String host;
    try {
      host = InetAddress.getLocalHost().getHostName();
    } catch (UnknownHostException unresolved) {
      host = System.getenv().getOrDefault("HOSTNAME", "unknown");
    }
    return host + ":" + ProcessHandle.current().pid();
  }
}
