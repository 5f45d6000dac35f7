import com.google.gson.Gson;
import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import io.opentelemetry.api.trace.StatusCode;
import io.opentelemetry.sdk.common.CompletableResultCode;
import io.opentelemetry.sdk.trace.SdkTracerProvider;
import io.opentelemetry.sdk.trace.data.SpanData;
import io.opentelemetry.sdk.trace.export.SimpleSpanProcessor;
import io.opentelemetry.sdk.trace.export.SpanExporter;
import java.io.*;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;
import lockstep.client.*;

/** Runs the commands of ../programs.ts with the Java client. With the argument `virtual`, it uses virtual threads. */
public class Scenarios {
  static final Gson JSON = new Gson();
  static final Map<String, LockstepClient> CLIENTS = new ConcurrentHashMap<>();
  static final Map<String, Call> CALLS = new ConcurrentHashMap<>();
  static final Map<String, Config<String>> CONFIGS = new ConcurrentHashMap<>();
  static final Map<String, RecipeCall> RECIPES = new ConcurrentHashMap<>();
  static final Map<String, Config<List<Instance>>> GROUPS = new ConcurrentHashMap<>();
  static final Map<String, String> VALUES = new ConcurrentHashMap<>();
  static final Map<String, List<Leader>> FOLLOWED = new ConcurrentHashMap<>();
  static final ByteArrayOutputStream LOGS = new ByteArrayOutputStream();
  static final List<Map<String, Object>> SPANS = new CopyOnWriteArrayList<>();
  static final SdkTracerProvider TRACES =
      SdkTracerProvider.builder().addSpanProcessor(SimpleSpanProcessor.create(new Recorder())).build();
  static ThreadFactory threads = Thread::new;

  static class Recorder implements SpanExporter {
    public CompletableResultCode export(Collection<SpanData> spans) {
      for (var span : spans) {
        var one = new HashMap<String, Object>(Map.of("span", span.getName(), "id", span.getSpanId(),
            "parent", span.getParentSpanId(), "failed", span.getStatus().getStatusCode() == StatusCode.ERROR));
        span.getAttributes().forEach((key, value) -> one.put(key.getKey(), value));
        SPANS.add(one);
      }
      return flush();
    }

    public CompletableResultCode flush() {
      return CompletableResultCode.ofSuccess();
    }

    public CompletableResultCode shutdown() {
      return flush();
    }
  }

  static class Call {
    final List<Hold> holds = new CopyOnWriteArrayList<>();
    final BlockingQueue<String> endings = new LinkedBlockingQueue<>();
    final AtomicInteger jobs = new AtomicInteger(), ended = new AtomicInteger();
    volatile String outcome = "pending";
    volatile boolean isSignalled, isFinished;
    Thread thread;

    Object run(LockstepClient client, String how, JsonElement names, JsonObject given) throws Exception {
      var terms = termsOf(given);
      var options = given.has("wait") ? terms.withWait(ms(given, "wait")) : terms;
      if (given.has("owner")) options = options.withOwner(given.get("owner").getAsString());
      Work<Object, RuntimeException> work = this::work;
      if (given.has("jobs")) work = hold -> runJobs(hold, client, given.get("jobs").getAsString(), terms);
      if (how.equals("locks")) return client.withLocks(List.of(JSON.fromJson(names, String[].class)), options, work);
      var name = names.getAsString();
      if (how.equals("lock")) return client.withLock(name, options, work);
      if (how.equals("semaphore")) return client.withSemaphore(name, given.get("permits").getAsInt(), options, work);
      if (how.equals("lead")) {
        client.lead(name, options, work);
        return null;
      }
      try (var hold = client.tryLock(name, options).orElseThrow()) {
        hold.onSignal(() -> isSignalled = true);
        return work(hold);
      }
    }

    /** Work as users write it, which obeys only the interrupt. */
    Object runJobs(Hold hold, LockstepClient client, String name, LockOptions options) throws InterruptedException {
      isSignalled = false;
      holds.add(hold);
      try {
        while (!Thread.currentThread().isInterrupted() && !isFinished) {
          try {
            client.withLock(name, options, job -> {
              jobs.incrementAndGet();
              return endings.take();
            });
          } catch (LockLostException lost) {
            // The next job may succeed.
          }
        }
        return null;
      } finally {
        isSignalled = hold.isSignalled();
        ended.incrementAndGet();
      }
    }

    /** The scenario decides when the work stops. It leaves an interrupt pending, as code that ignores it would. */
    Object work(Hold hold) {
      TRACES.get("program").spanBuilder("work").startSpan().end();
      isSignalled = false;
      holds.add(hold);
      for (boolean isInterrupted = false; ; ) {
        try {
          var ending = endings.take();
          if (isInterrupted) Thread.currentThread().interrupt();
          if (ending.equals("throw")) throw new ArithmeticException();
          return null;
        } catch (InterruptedException interrupt) {
          isSignalled = isInterrupted = true;
        }
      }
    }

    Hold last() {
      return holds.get(holds.size() - 1);
    }

    Object seen() {
      var tokens = holds.stream().map(Hold::token).toList();
      var flags = tokens.isEmpty() ? "" : flagsOf(last(), isSignalled);
      return Map.of("tokens", tokens, "flags", flags, "outcome", outcome, "jobs", jobs.get(), "ended", ended.get());
    }
  }

  static LockOptions termsOf(JsonObject given) {
    var terms = LockOptions.defaults().withTtl(ms(given, "ttl"));
    return given.has("margin") ? terms.withMargin(ms(given, "margin")) : terms;
  }

  static String flagsOf(Hold hold, boolean isSignalled) {
    var flags = new ArrayList<String>();
    if (hold.isStopping()) flags.add("stopping");
    if (isSignalled) flags.add("signal");
    if (outcomeOf(Executors.callable(hold::assertHeld)).equals("ok")) flags.add("valid");
    return String.join(" ", flags);
  }

  static Duration ms(JsonObject options, String name) {
    return Duration.ofMillis(options.get(name).getAsLong());
  }

  static String outcomeOf(Callable<?> action) {
    return (String) resultOf(() -> {
      action.call();
      return "ok";
    });
  }

  static Object resultOf(Callable<?> action) {
    try {
      return action.call();
    } catch (LockLostException lost) {
      return "LockLostError " + lost.reason() + (Thread.interrupted() ? ", and still interrupted" : "");
    } catch (LockstepException failure) {
      return failure.getClass().getSimpleName().replace("Exception", "Error") + (Thread.interrupted() ? ", and still interrupted" : "");
    } catch (AssertionError fatal) {
      return "fatal";
    } catch (Exception other) {
      return Map.of(IllegalArgumentException.class, "invalid", InterruptedException.class, "cancelled",
          NoSuchElementException.class, "LockBusyError", ArithmeticException.class, "SyntaxError")
          .getOrDefault(other.getClass(), other.toString());
    }
  }

  static LockstepClient connect(JsonObject given) throws Exception {
    var builder = LockstepClient.builder().endpoints(given.get("endpoints").getAsString())
        .timeout(ms(given, "timeout")).grace(ms(given, "grace")).tracer(new OpenTelemetryTracer(TRACES));
    if (given.has("secret")) builder.secret(given.get("secret").getAsString());
    if (given.has("user")) builder.user(given.get("user").getAsString(), given.get("password").getAsString());
    if (given.get("tls") instanceof JsonObject files) {
      builder.tls(Tls.defaults().withCa(Path.of(files.get("ca").getAsString()))
          .withCertificate(Path.of(files.get("cert").getAsString()), Path.of(files.get("key").getAsString())));
    }
    return given.has("lazy") && given.get("lazy").getAsBoolean() ? builder.build() : builder.connect();
  }

  static Object shown(Entry entry) {
    return Map.of("key", entry.key(), "value", entry.text(), "revision", entry.revision());
  }

  static Object watch(String id, LockstepClient client, String prefix, String initial) throws InterruptedException {
    var config = initial == null ? client.config(prefix, Scenarios::parse) : client.config(prefix, initial, Scenarios::parse);
    config.onChange(value -> {
      if (value.contains("=loud")) throw new AssertionError();
    });
    config.onChange(value -> VALUES.put(id, value));
    config.onChange(value -> {
      if (value.contains("=loud")) Thread.currentThread().interrupt();
    });
    VALUES.putIfAbsent(id, config.value());
    return CONFIGS.put(id, config);
  }

  static String parse(Map<String, byte[]> keys) {
    var text = keys.entrySet().stream().map(key -> key.getKey() + "=" + new String(key.getValue())).collect(Collectors.joining(","));
    if (text.contains("=bad")) throw new ArithmeticException();
    if (text.contains("=fatal")) throw new AssertionError();
    return text;
  }

  static Object run(String command, JsonArray words) throws Exception {
    var args = words.asList().stream().skip(2).map(word -> word.isJsonPrimitive() ? word.getAsString() : null).toList();
    var id = args.isEmpty() ? "" : args.get(0);
    switch (command) {
      case "connect": return outcomeOf(() -> CLIENTS.put(id, connect(words.get(3).getAsJsonObject())));
      case "close":
        if (CLIENTS.containsKey(id)) CLIENTS.get(id).close();
        return null;
      case "begin":
        var call = new Call();
        CALLS.put(id, call);
        call.thread = threads.newThread(() -> call.outcome =
            outcomeOf(() -> call.run(CLIENTS.get(args.get(1)), args.get(2), words.get(5), words.get(6).getAsJsonObject())));
        call.thread.start();
        return null;
      case "seen": return CALLS.get(id).seen();
      case "finish":
        CALLS.get(id).isFinished = true;
        return CALLS.get(id).endings.add(args.get(1));
      case "cancel":
        CALLS.get(id).thread.interrupt();
        return null;
      case "commit": return outcomeOf(() -> CALLS.get(id).last().commit(Write.put(args.get(1), args.get(2)), Write.delete(args.get(3))));
      case "recipe":
        RECIPES.put(id, new RecipeCall(CLIENTS.get(args.get(1)), args.get(2), args.get(3), words.get(6).getAsJsonObject()));
        return null;
      case "turns": return RECIPES.get(id).seen();
      case "end": return RECIPES.get(id).end(args.get(1), args.get(2));
      case "cancelRecipe": return RECIPES.get(id).cancel();
      case "instances": return resultOf(() -> CLIENTS.get(id).instances(args.get(1)));
      case "watchedInstances":
        if (!GROUPS.containsKey(id)) GROUPS.put(id, CLIENTS.get(id).watchInstances(args.get(1)));
        return GROUPS.get(id).value();
      case "get": return CLIENTS.get(id).get(args.get(1)).map(String::new).orElse(null);
      case "leader": return CLIENTS.get(id).leader(args.get(1)).orElse(null);
      case "stepDown": return CLIENTS.get(id).requestStepDown(args.get(1)).orElse(null);
      case "entry": return CLIENTS.get(id).entry(args.get(1)).map(Scenarios::shown).orElse(null);
      case "list": return resultOf(() -> CLIENTS.get(id).list(args.get(1)).stream().map(Scenarios::shown).toList());
      case "put":
        return resultOf(() -> args.get(3) == null ? CLIENTS.get(id).put(args.get(1), args.get(2))
            : CLIENTS.get(id).putIf(args.get(1), args.get(2), Long.parseLong(args.get(3))));
      case "delete":
        return resultOf(() -> args.get(2) == null ? CLIENTS.get(id).delete(args.get(1))
            : CLIENTS.get(id).deleteIf(args.get(1), Long.parseLong(args.get(2))));
      case "status": return CLIENTS.get(id).status();
      case "follow":
        FOLLOWED.put(id, new CopyOnWriteArrayList<>());
        CLIENTS.get(args.get(1)).leaders(args.get(2), leader -> FOLLOWED.get(id).add(leader.orElse(null)));
        return null;
      case "followed": return FOLLOWED.get(id);
      case "watch": return outcomeOf(() -> watch(id, CLIENTS.get(args.get(1)), args.get(2), args.size() > 3 ? args.get(3) : null));
      case "watched":
        return Map.of("value", VALUES.get(id), "connected", CONFIGS.get(id).isConnected(), "failed", CONFIGS.get(id).error().isPresent());
      case "telemetry": return Map.of("logs", LOGS.toString(), "spans", SPANS);
      default: throw new NoSuchMethodException(command);
    }
  }

  static void job(String endpoints, String name, String script) throws Exception {
    var client = LockstepClient.builder().endpoints(endpoints).timeout(Duration.ofMinutes(2)).grace(Duration.ZERO).connect();
    Runtime.getRuntime().addShutdownHook(new Thread(client::close));
    client.lock(name, LockOptions.defaults().withTtl(Duration.ofMinutes(2)));
    new ProcessBuilder("sh", "-c", script).inheritIO().start().waitFor();
  }

  public static void main(String[] args) throws Exception {
    var words = new ArrayList<>(List.of(args));
    if (words.remove("virtual")) threads = Thread.ofVirtual().factory();
    if (!words.isEmpty()) job(words.get(1), words.get(2), words.get(3));

    // The logger keeps the stream that it finds at its start.
    var errors = System.err;
    System.setProperty("org.slf4j.simpleLogger.log.lockstep", "debug");
    System.setProperty("org.slf4j.simpleLogger.cacheOutputStream", "true");
    System.setErr(new PrintStream(LOGS));
    org.slf4j.LoggerFactory.getILoggerFactory();
    System.setErr(errors);

    var pool = Executors.newCachedThreadPool(threads);
    new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8)).lines().forEach(line -> {
      var request = JSON.fromJson(line, JsonArray.class);
      var command = request.get(1).getAsString();
      Executor executor = Set.of("begin", "follow", "recipe").contains(command) ? Runnable::run : pool; // The next line may refer to its call.
      executor.execute(() -> {
        try {
          System.out.println(JSON.toJson(new Object[] {request.get(0), run(command, request)}));
        } catch (Exception failure) {
          failure.printStackTrace();
          System.exit(1);
        }
      });
    });
    System.exit(0);
  }
}
