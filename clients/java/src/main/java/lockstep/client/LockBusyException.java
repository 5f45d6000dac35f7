package lockstep.client;

/** The cluster answered, and the lock was still taken when the wait ended. */
public final class LockBusyException extends LockstepException {
  private static final long serialVersionUID = 1;

  LockBusyException(String name) {
    super("The lock \"" + name + "\" is taken");
  }
}
