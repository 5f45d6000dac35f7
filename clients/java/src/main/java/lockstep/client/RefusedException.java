package lockstep.client;

/** The request had no effect: a wrong password, no permission, no space. */
public final class RefusedException extends LockstepException {
  private static final long serialVersionUID = 1;

  /** The refusal ends when the cluster or the tenant has space again. */
  final boolean isQuota;

  RefusedException(String message, boolean isQuota) {
    super(message);
    this.isQuota = isQuota;
  }
}
