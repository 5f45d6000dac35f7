import java.lang.reflect.Method;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;

/**
 * The Java driver. ../driver.ts describes the protocol. `open` makes an instance of the named class
 * and calls its `open`. Other calls go to the methods of what that returns, or else of the instance.
 * A method need not take the last words.
 */
public class Driver {
  static final int SESSION_MS = ms("SESSION_MS"), LEASE_MS = ms("LEASE_MS"), POLL_MS = ms("POLL_MS");
  static final int LIMIT_MS = ms("LIMIT_MS"), SILENT_LIMIT_MS = ms("SILENT_LIMIT_MS");

  private static final Map<String, Object> CONTENDERS = new ConcurrentHashMap<>();

  private static int ms(String variable) {
    return Integer.parseInt(System.getenv().getOrDefault(variable, "0"));
  }

  public static void main(String[] args) {
    // Curator's and Redisson's locks belong to a thread, so each contender has its own, named by its ID.
    Map<String, Executor> threads = new HashMap<>();
    for (Scanner lines = new Scanner(System.in); lines.hasNextLine(); ) {
      List<String> words = List.of(lines.nextLine().split(" "));
      String id = words.get(0);
      threads.computeIfAbsent(id, (unused) -> Executors.newSingleThreadExecutor(Thread.ofPlatform().name(id).factory()))
          .execute(() -> System.out.println(id + " " + answer(id, words.get(1), words.subList(2, words.size()))));
    }
    System.exit(0);
  }

  private static String answer(String id, String call, List<String> args) {
    try {
      if (!call.equals("open")) return Boolean.FALSE.equals(invoke(CONTENDERS.get(id), call, args)) ? "no" : "ok";
      Object instance = Class.forName(args.get(0)).getDeclaredConstructor().newInstance();
      Object opened = invoke(instance, call, args.subList(1, args.size()));
      CONTENDERS.put(id, opened == null ? instance : opened);
      return "ok";
    } catch (Throwable failure) {
      while (failure.getCause() != null) failure = failure.getCause();
      return ("error " + failure).replaceAll("\\s+", " ");
    }
  }

  private static Object invoke(Object target, String name, List<String> words) throws Exception {
    for (Class<?> type = target.getClass(); type != null; type = type.getSuperclass()) {
      for (Method method : type.getDeclaredMethods()) {
        if (!method.getName().equals(name) || method.getParameterCount() > words.size()) continue;
        Object[] args = new Object[method.getParameterCount()];
        for (int i = 0; i < args.length; i++) args[i] = parse(words.get(i), method.getParameterTypes()[i]);
        return method.invoke(target, args);
      }
    }
    throw new NoSuchMethodException(name + " " + words);
  }

  private static Object parse(String word, Class<?> type) {
    if (type == Duration.class) return Duration.ofMillis(Long.parseLong(word));
    if (type == int.class) return Integer.valueOf(word);
    return type == String[].class ? word.split(",") : word;
  }
}
