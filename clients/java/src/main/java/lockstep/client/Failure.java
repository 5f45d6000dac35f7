package lockstep.client;

import io.grpc.Status;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** Why one attempt of a request has failed. */
final class Failure extends Exception {
  private static final long serialVersionUID = 1;
  static final String SILENCE = "no answer in time";
  /** What gRPC itself reports when a web server has answered. */
  private static final Pattern NOT_GRPC = Pattern.compile("(?i)(missing )?(HTTP|GRPC) status");

  private final Status.Code code;
  /** The request has reached no member. */
  private final boolean isUnsent;

  Failure(Status status, boolean isUnsent) {
    super(describe(status), null, false, false);
    // A member's answer has no cause. gRPC also says UNKNOWN if the connection closes during a write.
    boolean isBroken = status.getCode() == Status.Code.UNKNOWN && status.getCause() != null;
    this.code = isBroken ? Status.Code.UNAVAILABLE : status.getCode();
    this.isUnsent = isUnsent;
  }

  /** Tests the message, because etcd gives many causes the same status code. */
  boolean says(String... endings) {
    return Stream.of(endings).anyMatch(getMessage()::endsWith);
  }

  /** The token has expired, or users or roles have changed since the login. */
  boolean needsLogin() {
    return says("invalid auth token", "revision of auth store is old", "user name is empty");
  }

  boolean isUnimplemented() {
    return code == Status.Code.UNIMPLEMENTED;
  }

  /** The cluster has found a mistake in what the program passed. */
  boolean isMistake() {
    return code == Status.Code.INVALID_ARGUMENT && getMessage().startsWith("lockstep: ");
  }

  /** Another member, or a later attempt, may succeed. */
  boolean isTransient() {
    return switch (code) {
      case UNAVAILABLE, DEADLINE_EXCEEDED, CANCELLED, INTERNAL -> true;
      default -> wasNotProposed() || NOT_GRPC.matcher(getMessage()).lookingAt();
    };
  }

  /** Includes the code UNKNOWN, which etcd gives some of its timeouts. */
  boolean mayTakeEffect() {
    return !wasNotProposed() && (isTransient() || code == Status.Code.UNKNOWN);
  }

  RefusedException refusal() {
    var hint = needsLogin() ? "; the secret or the user is missing, wrong or revoked" : "";
    return new RefusedException(getMessage() + hint, code == Status.Code.RESOURCE_EXHAUSTED);
  }

  private boolean wasNotProposed() {
    return isUnsent || isUnimplemented() || says(": no leader", ": too many requests", "for learner");
  }

  private static String describe(Status status) {
    if (status.getCode() == Status.Code.DEADLINE_EXCEEDED) return SILENCE;
    var cause = status.getCause();
    if (cause != null) return cause.toString().replaceFirst("^shaded\\.[\\w.$]+: ", ""); // Our copy of Netty means nothing to users.
    return status.getDescription() == null ? status.getCode().name() : status.getDescription();
  }
}
