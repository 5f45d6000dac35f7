import lockstep.client.LockLostException;
import lockstep.client.LockOptions;
import lockstep.client.LockstepClient;

/** Our own Java client in the ordinary day. */
class LockstepProgram extends Program {
  Step open(String recipe, String address, String name, int copy) throws Exception {
    var client = LockstepClient.builder().endpoints(address).connect();
    if (recipe.equals("lead")) {
      new Thread(() -> campaign(client, name)).start();
      return () -> {
        while (client.leader(name).isEmpty()) Thread.sleep(500);
      };
    }
    return () -> {
      try {
        client.withLock(name, hold -> {
          hold("exclusive");
          return null;
        });
      } catch (LockLostException lost) {
        report("lost-hold", lost);
        throw lost;
      }
    };
  }

  private void campaign(LockstepClient client, String name) {
    try {
      client.lead(name, LockOptions.defaults(), term -> {
        try {
          Thread.sleep(Long.MAX_VALUE);
        } finally {
          report("lost-hold", "token " + term.token());
        }
        return null;
      });
    } catch (Exception failure) {
      report("error", failure);
    }
  }
}
