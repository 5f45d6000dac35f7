package lockstep.client;

import java.util.Locale;

/** A hold has ended. */
public final class LockLostException extends LockstepException {
  private static final long serialVersionUID = 1;

  /** Why a hold has ended. */
  public enum Reason {
    UNCONFIRMED("the cluster confirmed no renewal in time"),
    REMOVED("its key was deleted, or its lease expired or was revoked"),
    STEP_DOWN("its holder was asked to step down"),
    RELEASED("it was released"),
    CLOSED("the client was closed");

    final String explanation;

    Reason(String explanation) {
      this.explanation = explanation;
    }

    /** Returns the name that the reason has in every Lockstep client, such as {@code step-down}. */
    @Override
    public String toString() {
      return name().toLowerCase(Locale.ROOT).replace('_', '-');
    }
  }

  private final String name;
  private final long token;
  private final Reason reason;

  LockLostException(String name, long token, Reason reason) {
    super("\"" + name + "\" (token " + token + ") is no longer held: " + reason.explanation);
    this.name = name;
    this.token = token;
    this.reason = reason;
  }

  /** Returns the name of the lock or election. */
  public String name() {
    return name;
  }

  /** Returns the hold's fencing token. */
  public long token() {
    return token;
  }

  /** Returns why the hold has ended. */
  public Reason reason() {
    return reason;
  }
}
