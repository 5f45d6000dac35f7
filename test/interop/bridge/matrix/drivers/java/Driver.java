import java.util.HashMap;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;

/** What the Java rows of the lock matrix share. ../../driver.ts describes the protocol. */
final class Driver {
  static final int SESSION_MS = Integer.parseInt(System.getenv("SESSION_MS"));
  static final int LEASE_MS = Integer.parseInt(System.getenv("LEASE_MS"));
  static final int POLL_MS = Integer.parseInt(System.getenv("POLL_MS"));

  interface Action {
    void run() throws Exception;
  }

  record Hold(Action release, Action renew) {
    Hold(Action release) {
      this(release, () -> {});
    }
  }

  interface Recipes {
    Hold acquire(String recipe, String name) throws Exception;
  }

  static final Map<String, Hold> holds = new ConcurrentHashMap<>();

  /** Each contender has its own thread, because these locks belong to a thread. */
  static void serve(Recipes recipes) {
    Map<String, Executor> threads = new HashMap<>();
    for (Scanner lines = new Scanner(System.in); lines.hasNextLine(); ) {
      String[] words = lines.nextLine().split(" ");
      threads.computeIfAbsent(words[0], (contender) -> Executors.newSingleThreadExecutor())
          .execute(() -> System.out.println(words[0] + " " + answer(recipes, words)));
    }
    System.exit(0);
  }

  static String answer(Recipes recipes, String[] words) {
    try {
      switch (words[1]) {
        case "acquire" -> holds.put(words[0], recipes.acquire(words[2], words[3]));
        case "renew" -> holds.get(words[0]).renew().run();
        default -> holds.get(words[0]).release().run();
      }
      return "ok";
    } catch (Exception | LinkageError failure) {
      String cause = failure.getCause() == null ? "" : ": " + failure.getCause();
      return ("error " + failure + cause).replace('\n', ' ');
    }
  }
}
