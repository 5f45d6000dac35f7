package lockstep.client;

/** No member with a quorum answered in time. The message lists each member's failure. */
public final class UnreachableException extends LockstepException {
  private static final long serialVersionUID = 1;

  UnreachableException(String message) {
    super(message);
  }
}
