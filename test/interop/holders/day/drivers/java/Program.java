import java.util.HashMap;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;

/** The driver of one library's programs, whose class is the argument. ../../drivers.ts describes the protocol. */
public abstract class Program {
  interface Step {
    void run() throws Exception;
  }

  /** Curator's and Redisson's locks belong to a thread. */
  private final Executor thread = Executors.newSingleThreadExecutor();

  private Step step;
  String id;
  boolean hasFailed;
  boolean hasRestarted;

  abstract Step open(String recipe, String address, String name, int copy) throws Exception;

  void report(String kind, Object text) {
    System.out.println(id + " saw " + kind + " " + text);
  }

  static void work() throws InterruptedException {
    Thread.sleep(50);
  }

  public static void main(String[] args) throws Exception {
    Map<String, Program> programs = new HashMap<>();
    for (Scanner lines = new Scanner(System.in); lines.hasNextLine(); ) {
      String[] words = lines.nextLine().split(" ");
      if (words[1].equals("open")) {
        programs.put(words[0], (Program) Class.forName(args[0]).getDeclaredConstructor().newInstance());
      }
      Program program = programs.get(words[0]);
      program.thread.execute(() -> System.out.println(words[0] + " " + program.answer(words)));
    }
    System.exit(0);
  }

  private String answer(String[] words) {
    id = words[0];
    hasRestarted = words[1].equals("resume");
    try {
      if (words[1].equals("open")) step = open(words[3], words[4], words[5], Integer.parseInt(words[6]));
      else step.run();
      hasFailed = false;
      return "ok";
    } catch (Throwable failure) {
      hasFailed = true;
      while (failure.getCause() != null) failure = failure.getCause();
      return ("error " + failure).replaceAll("\\s+", " ");
    }
  }
}
