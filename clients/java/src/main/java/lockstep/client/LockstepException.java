package lockstep.client;

/**
 * Any failure of this library, except that a wrong argument throws {@link IllegalArgumentException}
 * or {@link NullPointerException}.
 */
public abstract class LockstepException extends RuntimeException {
  private static final long serialVersionUID = 1;

  LockstepException(String message) {
    super(message);
  }
}
