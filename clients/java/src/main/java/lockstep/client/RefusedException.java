package lockstep.client;

/** The request had no effect: a wrong password, no permission, no space. */
public final class RefusedException extends LockstepException {
  private static final long serialVersionUID = 1;

  RefusedException(String message) {
    super(message);
  }
}
