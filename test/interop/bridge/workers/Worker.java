import java.net.URI;

/** What the Java contenders for the lock `job` share. See ../fleet.ts. */
final class Worker {
  static final int LEASE_MS = Integer.parseInt(System.getenv("LEASE_MS"));

  /** Takes turns until its first error. */
  interface Recipe {
    void run(String client) throws Exception;
  }

  static void start(String client, Recipe recipe) {
    new Thread(() -> {
      while (true) {
        try {
          Thread.sleep(500);
          recipe.run(client);
        } catch (Exception error) {
          System.err.println(client + " " + error);
        }
      }
    }).start();
  }

  static void use(String client, long token) throws Exception {
    for (String step : new String[] {"read", "write"}) {
      String query = "/" + step + "?client=" + client + "&token=" + token;
      URI.create("http://" + System.getenv("RESOURCE") + query).toURL().openStream().close();
    }
  }
}
