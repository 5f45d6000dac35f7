package lockstep.client;

/** The client was closed. */
public final class ClientClosedException extends LockstepException {
  private static final long serialVersionUID = 1;

  ClientClosedException() {
    super("The client is closed");
  }
}
