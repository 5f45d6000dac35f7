import com.google.gson.Gson;
import com.google.gson.JsonArray;
import com.google.gson.JsonObject;
import io.grpc.TlsChannelCredentials;
import io.opentelemetry.api.trace.StatusCode;
import io.opentelemetry.sdk.common.CompletableResultCode;
import io.opentelemetry.sdk.trace.SdkTracerProvider;
import io.opentelemetry.sdk.trace.data.SpanData;
import io.opentelemetry.sdk.trace.export.SimpleSpanProcessor;
import io.opentelemetry.sdk.trace.export.SpanExporter;
import java.io.*;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.stream.Collectors;
import lockstep.client.*;

/** Runs the commands of ../programs.ts with the Java client. With the argument `virtual`, it uses virtual threads. */
public class Scenarios {
  static final Gson JSON = new Gson();
  static final Map<String, LockstepClient> CLIENTS = new ConcurrentHashMap<>();
  static final Map<String, Call> CALLS = new ConcurrentHashMap<>();
  static final Map<String, Config<String>> CONFIGS = new ConcurrentHashMap<>();
  static final Map<String, String> VALUES = new ConcurrentHashMap<>();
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
    volatile String outcome = "pending";
    volatile boolean isSignalled;
    Thread thread;

    Object run(LockstepClient client, String how, String name, JsonObject given) throws Exception {
      var options = LockOptions.defaults().withTtl(ms(given, "ttl"));
      if (given.has("margin")) options = options.withMargin(ms(given, "margin"));
      if (given.has("wait")) options = options.withWait(ms(given, "wait"));
      if (given.has("owner")) options = options.withOwner(given.get("owner").getAsString());
      if (how.equals("lock")) return client.withLock(name, options, this::work);
      if (how.equals("lead")) {
        client.lead(name, options, this::work);
        return null;
      }
      try (var hold = client.tryLock(name, options).orElseThrow()) {
        hold.onSignal(() -> isSignalled = true);
        return work(hold);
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
      var flags = new ArrayList<String>();
      if (!tokens.isEmpty()) {
        if (last().isStopping()) flags.add("stopping");
        if (isSignalled) flags.add("signal");
        if (outcomeOf(Executors.callable(last()::assertHeld)).equals("ok")) flags.add("valid");
      }
      return Map.of("tokens", tokens, "flags", String.join(" ", flags), "outcome", outcome);
    }
  }

  static Duration ms(JsonObject options, String name) {
    return Duration.ofMillis(options.get(name).getAsLong());
  }

  static String outcomeOf(Callable<?> action) {
    try {
      action.call();
      return "ok";
    } catch (LockLostException lost) {
      return "LockLostError " + lost.reason() + (Thread.interrupted() ? ", and still interrupted" : "");
    } catch (LockstepException failure) {
      return failure.getClass().getSimpleName().replace("Exception", "Error") + (Thread.interrupted() ? ", and still interrupted" : "");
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
      builder.tls(TlsChannelCredentials.newBuilder().trustManager(new File(files.get("ca").getAsString()))
          .keyManager(new File(files.get("cert").getAsString()), new File(files.get("key").getAsString())).build());
    }
    return builder.connect();
  }

  static String parse(Map<String, byte[]> keys) {
    var text = keys.entrySet().stream().map(key -> key.getKey() + "=" + new String(key.getValue())).collect(Collectors.joining(","));
    if (text.contains("=bad")) throw new ArithmeticException();
    return text;
  }

  static Object run(String command, JsonArray words) throws Exception {
    var args = words.asList().stream().skip(2).map(word -> word.isJsonPrimitive() ? word.getAsString() : "").toList();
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
            outcomeOf(() -> call.run(CLIENTS.get(args.get(1)), args.get(2), args.get(3), words.get(6).getAsJsonObject())));
        call.thread.start();
        return null;
      case "seen": return CALLS.get(id).seen();
      case "finish": return CALLS.get(id).endings.add(args.get(1));
      case "cancel":
        CALLS.get(id).thread.interrupt();
        return null;
      case "commit": return outcomeOf(() -> CALLS.get(id).last().commit(Write.put(args.get(1), args.get(2)), Write.delete(args.get(3))));
      case "get": return CLIENTS.get(id).get(args.get(1)).map(String::new).orElse(null);
      case "leader": return CLIENTS.get(id).leader(args.get(1)).orElse(null);
      case "stepDown": return CLIENTS.get(id).requestStepDown(args.get(1)).orElse(null);
      case "watch":
        return outcomeOf(() -> {
          var config = CLIENTS.get(args.get(1)).config(args.get(2), Scenarios::parse);
          VALUES.put(id, config.value());
          config.onChange(value -> VALUES.put(id, value));
          return CONFIGS.put(id, config);
        });
      case "watched":
        return Map.of("value", VALUES.get(id), "connected", CONFIGS.get(id).isConnected(), "failed", CONFIGS.get(id).error().isPresent());
      case "telemetry": return Map.of("logs", LOGS.toString(), "spans", SPANS);
      default: throw new NoSuchMethodException(command);
    }
  }

  static void job(String endpoints, String name, String script) throws Exception {
    var client = LockstepClient.builder().endpoints(endpoints).grace(Duration.ZERO).connect();
    Runtime.getRuntime().addShutdownHook(new Thread(client::close));
    client.lock(name, LockOptions.defaults().withTtl(Duration.ofMinutes(2)));
    new ProcessBuilder("sh", "-c", script).inheritIO().start().waitFor();
  }

  public static void main(String[] args) throws Exception {
    var words = new ArrayList<>(List.of(args));
    if (words.remove("virtual")) {
      var builder = Thread.class.getMethod("ofVirtual").invoke(null);
      threads = (ThreadFactory) Class.forName("java.lang.Thread$Builder").getMethod("factory").invoke(builder);
    }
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
      Executor executor = command.equals("begin") ? Runnable::run : pool; // The next line may refer to its call.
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
