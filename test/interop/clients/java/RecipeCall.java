import com.google.gson.JsonObject;
import java.io.*;
import java.time.DateTimeException;
import java.time.ZoneId;
import java.util.*;
import java.util.concurrent.*;
import lockstep.client.*;

/** One call of `schedule` or `share` in Scenarios.java. */
class RecipeCall {
  static class Turn {
    final BlockingQueue<String> endings = new LinkedBlockingQueue<>();
    Hold hold;
    long subject;
    int attempt;
    volatile boolean isInterrupted, hasEnded;

    Object seen() {
      var seen = new HashMap<String, Object>(Map.of("subject", subject, "token", hold.token(), "flags", Scenarios.flagsOf(hold, isInterrupted)));
      if (hasEnded) seen.put("flags", "ended");
      if (attempt > 0) seen.put("attempt", attempt);
      return seen;
    }
  }

  final List<Turn> turns = new CopyOnWriteArrayList<>();
  final JsonObject given;
  final Thread thread;
  volatile String outcome = "pending";
  volatile boolean isCancelled;

  RecipeCall(LockstepClient client, String how, String name, JsonObject given) {
    this.given = given;
    thread = Scenarios.threads.newThread(() -> {
      var result = Scenarios.outcomeOf(() -> run(client, how, name));
      outcome = isCancelled && result.equals("cancelled") ? "ok" : result;
    });
    thread.start();
  }

  Object run(LockstepClient client, String how, String name) throws InterruptedException {
    var options = Scenarios.termsOf(given);
    if (given.has("owner")) options = options.withOwner(text("owner"));
    if (how.equals("schedule")) {
      client.schedule(name, job(), options, (hold, run) -> {
        if (given.has("takes")) client.withLock(text("takes"), inner -> null);
        take(hold, run.due().toEpochMilli(), run.attempt());
      });
    } else {
      var group = GroupOptions.partitions(given.get("partitions").getAsInt()).withValue(text("value")).withThreads(Scenarios.threads);
      if (given.has("instance")) group = group.withInstance(text("instance"));
      client.share(name, group, options, (hold, partition) -> take(hold, partition, 0));
    }
    return null;
  }

  JobOptions job() {
    // The types allow only an interval, or a line with a zone that exists.
    if (given.has("every") == given.has("cron") || given.has("cron") != given.has("timeZone")) throw new IllegalArgumentException();
    JobOptions job;
    try {
      job = given.has("every") ? JobOptions.every(Scenarios.ms(given, "every")) : JobOptions.cron(text("cron"), ZoneId.of(text("timeZone")));
    } catch (DateTimeException noZone) {
      throw new IllegalArgumentException();
    }
    if (given.has("missed")) job = job.withMissed(JobOptions.Missed.valueOf(text("missed").toUpperCase(Locale.ROOT)));
    if (given.has("attempts")) job = job.withAttempts(given.get("attempts").getAsInt());
    if (given.has("timeLimit")) job = job.withTimeLimit(Scenarios.ms(given, "timeLimit"));
    return given.has("backoff") ? job.withBackoff(Scenarios.ms(given, "backoff")) : job;
  }

  String text(String name) {
    return given.has(name) ? given.get(name).getAsString() : "";
  }

  /** It leaves an interrupt pending, as code that ignores it would. */
  void take(Hold hold, long subject, int attempt) throws IOException {
    var turn = new Turn();
    turn.hold = hold;
    turn.subject = subject;
    turn.attempt = attempt;
    var planned = given.getAsJsonArray("endings");
    if (planned != null && turns.size() < planned.size()) turn.endings.add(planned.get(turns.size()).getAsString());
    turns.add(turn);
    note("begin", turn);
    if (!text("onStop").equals("stay")) hold.onStopping(() -> turn.endings.add("return"));
    String ending = null;
    while (ending == null) {
      try {
        ending = turn.endings.take();
      } catch (InterruptedException interrupt) {
        turn.isInterrupted = true;
      }
    }
    note("end", turn);
    turn.hasEnded = true;
    if (turn.isInterrupted) Thread.currentThread().interrupt();
    if (ending.equals("fatal")) throw new AssertionError("the work has failed");
    if (ending.equals("throw")) throw new IOException("the work has failed");
  }

  /** An interrupt would close a channel, but not this stream. */
  void note(String what, Turn turn) throws IOException {
    if (!given.has("log")) return;
    try (var file = new FileOutputStream(text("log"), true)) {
      file.write((Scenarios.JSON.toJson(List.of(what, turn.subject, turn.hold.token())) + "\n").getBytes());
    }
  }

  Object seen() {
    return Map.of("turns", turns.stream().map(Turn::seen).toList(), "outcome", outcome);
  }

  Object end(String ending, String subject) {
    for (var turn : turns) if (subject == null || Long.parseLong(subject) == turn.subject) turn.endings.add(ending);
    return null;
  }

  Object cancel() {
    isCancelled = true;
    thread.interrupt();
    return null;
  }
}
