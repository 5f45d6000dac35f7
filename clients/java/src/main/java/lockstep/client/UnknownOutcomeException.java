package lockstep.client;

/** A write was sent and not answered, and may still take effect. A commit can do so only until its hold is released. */
public final class UnknownOutcomeException extends LockstepException {
  private static final long serialVersionUID = 1;

  UnknownOutcomeException(String why) {
    super("The outcome of the write is unknown (" + why + "). Read the keys to learn it; after a commit, first end the hold.");
  }
}
