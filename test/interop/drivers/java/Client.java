import java.util.UUID;

/** A library's client under faults. ../libraries.ts describes the calls. */
abstract class Client extends Driver {
  /** The recipe of Redis's documentation: SET NX PX, and scripts that look at the owner first. */
  static final String IF_OWNER = "if redis.call('get', KEYS[1]) ~= ARGV[1] then return 0 end return ";
  static final String EXTEND = IF_OWNER + "redis.call('pexpire', KEYS[1], ARGV[2])";
  static final String RELEASE = IF_OWNER + "redis.call('del', KEYS[1])";

  final String id = Thread.currentThread().getName();
  final String owner = UUID.randomUUID().toString();
  /** Of a recipe that is no lock. */
  Hold.Action step;
  boolean hasRestarted;

  /** Of `[MODE/]HOST:PORT,…`. It is empty for a single Redis. */
  static String modeOf(String addresses) {
    return addresses.substring(0, Math.max(0, addresses.indexOf('/')));
  }

  static String[] nodesOf(String addresses, String scheme) {
    return (scheme + addresses.substring(addresses.indexOf('/') + 1).replace(",", "," + scheme)).split(",");
  }

  void report(String kind, Object text) {
    System.out.println(id + " saw " + kind + " " + text);
  }

  void step() throws Exception {
    hasRestarted = false;
    step.run();
  }

  void resume() throws Exception {
    hasRestarted = true;
    step.run();
  }
}
