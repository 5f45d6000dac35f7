package lockstep.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.Arrays;
import java.util.Objects;

/** A key with its value, and the revision of its last write. */
public record Entry(String key, byte[] value, long revision) {
  /** Returns the value as UTF-8 text. */
  public String text() {
    return new String(value, UTF_8);
  }

  @Override
  public boolean equals(Object other) {
    return other instanceof Entry entry && key.equals(entry.key) && Arrays.equals(value, entry.value) && revision == entry.revision;
  }

  @Override
  public int hashCode() {
    return Objects.hash(key, revision);
  }
}
