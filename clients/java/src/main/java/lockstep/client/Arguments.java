package lockstep.client;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import java.time.Duration;

/** Checks what a caller passes, before any request is sent. */
final class Arguments {
  private static final Duration DURATION_MAX = Duration.ofDays(24);

  private Arguments() {}

  static void require(boolean condition, String message) {
    if (!condition) throw new IllegalArgumentException(message);
  }

  static String text(String what, String text) {
    if (requireNonNull(text, what).isEmpty() || !UTF_8.newEncoder().canEncode(text)) {
      throw new IllegalArgumentException(what + " must be well-formed text, and not empty");
    }
    return text;
  }

  static ByteString bytes(String what, String text) {
    return ByteString.copyFromUtf8(text(what, text));
  }

  static long nanos(String what, Duration value, long leastMillis) {
    if (requireNonNull(value, what).compareTo(Duration.ofMillis(leastMillis)) < 0 || value.compareTo(DURATION_MAX) > 0) {
      throw new IllegalArgumentException(what + " must be from " + leastMillis + " ms to 24 days, not " + value);
    }
    return value.toNanos();
  }
}
