import java.net.URI;

/** A worker of the bridge's fleet. Its `open` takes turns with the lock `job` until the first error. */
abstract class Worker extends Driver {
  static void use(String client, long token) throws Exception {
    for (String step : new String[] {"read", "write"}) {
      String query = "/" + step + "?client=" + client + "&token=" + token;
      URI.create("http://" + System.getenv("RESOURCE") + query).toURL().openStream().close();
    }
  }
}
