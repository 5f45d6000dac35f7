package lockstep.client;

/** A commit was sent and not answered. It may take effect until the hold is released. */
public final class UnknownOutcomeException extends LockstepException {
  private static final long serialVersionUID = 1;

  UnknownOutcomeException(String why) {
    super("The outcome of the commit is unknown (" + why + "). To learn it, read the keys after the hold has ended.");
  }
}
