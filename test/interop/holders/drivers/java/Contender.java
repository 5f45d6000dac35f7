import java.util.HashMap;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;

/** The driver of the Java contenders. ../../libraries.ts describes the protocol. */
public abstract class Contender {
  static final int LIMIT_MS = Integer.parseInt(System.getenv("LIMIT_MS"));
  static final int SILENT_LIMIT_MS = Integer.parseInt(System.getenv("SILENT_LIMIT_MS"));
  static final int LEASE_MS = Integer.parseInt(System.getenv("LEASE_MS"));

  /** Curator's and Redisson's locks belong to a thread. */
  private final Executor thread = Executors.newSingleThreadExecutor();

  abstract void open(String[] addresses) throws Exception;

  abstract boolean acquire(String name) throws Exception;

  abstract void release(String name) throws Exception;

  public static void main(String[] args) throws Exception {
    // ZooKeeper brings the epoll transport of an older Netty than the one that Lettuce gets.
    System.setProperty("io.lettuce.core.epoll", "false");
    Map<String, Contender> contenders = new HashMap<>();
    for (Scanner lines = new Scanner(System.in); lines.hasNextLine(); ) {
      String[] words = lines.nextLine().split(" ");
      if (words[1].equals("open")) {
        contenders.put(words[0], (Contender) Class.forName(words[2]).getDeclaredConstructor().newInstance());
      }
      Contender contender = contenders.get(words[0]);
      contender.thread.execute(() -> System.out.println(words[0] + " " + contender.answer(words)));
    }
    System.exit(0);
  }

  private String answer(String[] words) {
    try {
      if (words[1].equals("open")) open(words[3].split(","));
      else if (words[1].equals("release")) release(words[2]);
      else if (!acquire(words[2])) return "error taken";
      return "ok";
    } catch (Throwable failure) {
      while (failure.getCause() != null) failure = failure.getCause();
      return ("error " + failure).replaceAll("\\s+", " ");
    }
  }
}
