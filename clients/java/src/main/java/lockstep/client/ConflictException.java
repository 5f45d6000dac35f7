package lockstep.client;

/** A key did not have the revision that a write required. Nothing was written. */
public final class ConflictException extends LockstepException {
  private static final long serialVersionUID = 1;

  ConflictException(String key) {
    super("The key \"" + key + "\" has changed. Read it again, and repeat the write with its revision.");
  }
}
