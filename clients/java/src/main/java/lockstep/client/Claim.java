package lockstep.client;

import static java.util.Objects.requireNonNull;
import static lockstep.client.Clock.SECOND;

import com.google.protobuf.ByteString;
import java.util.Collection;
import java.util.List;
import java.util.regex.Pattern;
import lockstep.wire.KeyValue;

/** What a caller asks for. {@code permits} is 0 for a lock or an election. An offer stays out of the status and the traces. */
record Claim(List<String> names, int permits, boolean isTerm, boolean isOffer, LockOptions options) {
  /** Each name takes three of the 128 operations that a transaction may have by default. */
  static final int NAMES_MAX = 40;
  static final Pattern PERMITS_IN_VALUE = Pattern.compile("semaphore/(\\d+) ");
  private static final Pattern MIRROR = Pattern.compile("/bridge-\\d+\\z");
  private static final Pattern LEASE_IN_KEY = Pattern.compile("/([\\da-f]{1,16})(?:-\\d{1,9})?\\z");

  Claim {
    Arguments.require(requireNonNull(options, "options").margin <= options.ttl - SECOND / 2, "margin must be at least 500 ms below ttl");
  }

  static Claim lock(String name, LockOptions options) {
    return new Claim(List.of(Arguments.text("name", name)), 0, false, false, options);
  }

  static Claim locks(Collection<String> given, LockOptions options) {
    var names = requireNonNull(given, "names").stream().map(name -> Arguments.text("name", name)).distinct().toList();
    Arguments.require(!names.isEmpty() && names.size() <= NAMES_MAX, "Give 1 to " + NAMES_MAX + " names, not " + names.size());
    return new Claim(names, 0, false, false, options);
  }

  static Claim semaphore(String name, int permits, LockOptions options) {
    Arguments.require(permits >= 1 && permits <= 1_000_000_000, "permits must be from 1 to 10^9, not " + permits);
    return new Claim(List.of(Arguments.text("name", name)), permits, false, false, options);
  }

  static Claim offer(String name, LockOptions options) {
    return new Claim(List.of(name), 0, false, true, options);
  }

  static Claim term(String name, LockOptions options) {
    Arguments.require(requireNonNull(options, "options").wait == LockOptions.FOREVER, "lead takes no wait; interrupt it instead");
    return new Claim(List.of(Arguments.text("name", name)), 0, true, false, options);
  }

  /** A key without a lease never leaves the queue, unless it stands for another protocol's holder. */
  static boolean isData(KeyValue kv) {
    return kv.getLease() == 0 && !MIRROR.matcher(kv.getKey().toStringUtf8()).find();
  }

  /** False for data, and for a contender of a lock such as NAME/7. That key is further down, and is named after its lease or is a mirror. */
  static boolean contends(String name, KeyValue kv) {
    var below = kv.getKey().toStringUtf8().substring(name.length() + 1);
    if (kv.getLease() == 0) return !isData(kv) && !below.contains("/");
    var match = LEASE_IN_KEY.matcher(below);
    return !match.find() || Long.parseUnsignedLong(match.group(1), 16) != kv.getLease();
  }

  /** Other etcd clients wait for such a key, and it may be a holder's that has lost its lease. */
  static RefusedException blockedByData(String name, KeyValue kv) {
    return new RefusedException("The lock \"" + name + "\" would wait for ever for the key \"" + kv.getKey().toStringUtf8()
        + "\", which has no lease. Move that key, or use another name.", false);
  }

  String title() {
    return String.join(",", names);
  }

  String kind() {
    return isTerm ? "election" : permits == 0 ? "lock" : "semaphore";
  }

  ByteString value() {
    return ByteString.copyFromUtf8(permits == 0 ? options.owner : "semaphore/" + permits + " " + options.owner);
  }

  /** Such a claim waits for exactly one other contender, and blocks exactly one. */
  boolean isOneLock() {
    return permits == 0 && names.size() == 1;
  }

  /** How many of the nearest older contenders in a queue decide about the claim. */
  int depth() {
    return Math.max(permits, 1);
  }

  /** Takes the nearest older contenders of one queue. A semaphore also waits for a lock. */
  boolean isBlockedBy(List<KeyValue> older) {
    boolean isBlocked = older.size() >= depth();
    if (permits == 0) return isBlocked;
    for (var kv : older) {
      var match = PERMITS_IN_VALUE.matcher(kv.getValue().toStringUtf8());
      if (!match.lookingAt()) {
        isBlocked = true;
      } else if (!match.group(1).equals(Integer.toString(permits))) {
        throw new RefusedException("The semaphore \"" + title() + "\" is in use with " + match.group(1) + " permits, not " + permits
            + ". Use the same number, or another name.", false);
      }
    }
    return isBlocked;
  }
}
