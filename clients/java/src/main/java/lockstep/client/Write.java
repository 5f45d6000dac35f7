package lockstep.client;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import lockstep.wire.PutRequest;
import lockstep.wire.RequestOp;

/** A part of a {@linkplain Hold#commit commit}. */
public final class Write {
  final String key;
  final RequestOp operation;

  private Write(String key, RequestOp operation) {
    this.key = key;
    this.operation = operation;
  }

  /** Sets a key. */
  public static Write put(String key, byte[] value) {
    var bytes = ByteString.copyFrom(requireNonNull(value, "value"));
    return new Write(key, Requests.put(PutRequest.newBuilder().setKey(Arguments.bytes("key", key)).setValue(bytes)));
  }

  /** Sets a key to UTF-8 text. */
  public static Write put(String key, String value) {
    return put(key, requireNonNull(value, "value").isEmpty() ? new byte[0] : Arguments.text("value", value).getBytes(UTF_8));
  }

  /** Deletes a key. */
  public static Write delete(String key) {
    return new Write(key, Requests.delete(Arguments.bytes("key", key), false));
  }
}
