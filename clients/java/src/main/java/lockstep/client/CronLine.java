package lockstep.client;

import static java.time.ZoneOffset.UTC;

import com.cronutils.model.definition.CronDefinitionBuilder;
import com.cronutils.model.time.ExecutionTime;
import com.cronutils.parser.CronParser;
import java.time.Instant;
import java.time.ZoneId;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import java.util.stream.Stream;

/**
 * The due times of a cron line, in milliseconds since 1970. The library only matches readings of a wall
 * clock, as if in UTC. Libraries disagree about summer time, so the zone is applied here, alike in every client.
 */
final class CronLine {
  private record Field(int least, int most, int stepMax, List<String> names) {}

  private static final long DAY = 86_400_000;
  private static final Map<String, String> MACROS = Map.of("@hourly", "0 * * * *", "@daily", "0 0 * * *", "@midnight", "0 0 * * *",
      "@weekly", "0 0 * * 0", "@monthly", "0 0 1 * *", "@yearly", "0 0 1 1 *", "@annually", "0 0 1 1 *");
  private static final Field WEEKDAY = new Field(0, 7, 7, List.of("sun", "mon", "tue", "wed", "thu", "fri", "sat"));
  private static final List<Field> FIELDS = List.of(new Field(0, 59, 60, List.of()), new Field(0, 23, 24, List.of()), new Field(1, 31, 31, List.of()),
      new Field(1, 12, 12, List.of("jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec")), WEEKDAY);
  /** The grammar that all clients' libraries share. */
  private static final Pattern ITEM = Pattern.compile("(?:\\*|(?<from>V)-(?<to>V))(?:/(?<step>[1-9]\\d?))?|(?<only>V)".replace("V", "\\d\\d?|[a-z]{3}"));
  private static final String FORM = "must be minute, hour, day, month and weekday, as in \"30 2 * * mon-fri\"";
  private static final CronParser PARSER = new CronParser(CronDefinitionBuilder.defineCron()
      .withMinutes().and().withHours().and().withDayOfMonth().and().withMonth().and().withDayOfWeek().withValidRange(1, 7).and().instance());

  /** In lower case with single spaces, and without a macro. */
  final String text;
  private final boolean isHourly;
  private final ExecutionTime matcher;

  CronLine(String given) {
    var plain = given.strip().toLowerCase(Locale.ROOT).replaceAll("\\s+", " ");
    text = MACROS.getOrDefault(plain, plain);
    var fields = text.split(" ");
    require(fields.length == FIELDS.size(), FORM);
    require(fields[2].equals("*") || fields[4].equals("*") || !(fields[2] + fields[4]).contains("*"),
        "has both a day and a weekday, so write them without *, as in 1-31/2");
    isHourly = fields[1].equals("*");
    var lists = IntStream.range(0, fields.length).mapToObj(at -> listOf(fields[at], FIELDS.get(at)));
    matcher = ExecutionTime.forCron(PARSER.parse(lists.collect(Collectors.joining(" "))));
    require(matcher.nextExecution(Instant.EPOCH.atZone(UTC)).isPresent(), "matches no date");
  }

  /** Returns the first reading after {@code wall} that matches. */
  long matchAfter(long wall) {
    var from = Instant.ofEpochMilli(wall).truncatedTo(ChronoUnit.MINUTES).atZone(UTC);
    return matcher.nextExecution(from).orElseThrow().toInstant().toEpochMilli();
  }

  /**
   * Returns the first due time after a time. In Berlin, `30 2 * * *` is due at 03:30 on the night that
   * skips 02:30, and at the first 02:30 on the night that has two. `30 * * * *` is due at both.
   */
  long next(ZoneId zone, long after) {
    long best = Long.MAX_VALUE, wall = matchAfter(after + offsetsNear(zone, after).min().orElseThrow());
    // Near a change of the clocks, a later reading can come at an earlier time.
    for (; wall - offsetsNear(zone, wall).max().orElseThrow() < best; wall = matchAfter(wall)) {
      var reading = Instant.ofEpochMilli(wall).atZone(UTC).withZoneSameLocal(zone).withEarlierOffsetAtOverlap();
      for (var time : List.of(reading, isHourly ? reading.withLaterOffsetAtOverlap() : reading)) {
        long due = time.toInstant().toEpochMilli();
        if (due > after) best = Math.min(best, due);
      }
    }
    return best;
  }

  private static LongStream offsetsNear(ZoneId zone, long time) {
    return LongStream.of(time - DAY, time + DAY).map(near -> 1000L * zone.getRules().getOffset(Instant.ofEpochMilli(near)).getTotalSeconds());
  }

  /** The library refuses some steps that the other clients accept, such as 24 hours. So it gets plain lists, with 7 for Sunday. */
  private String listOf(String items, Field field) {
    if (items.equals("*")) return items;
    return Stream.of(items.split(",", -1)).flatMapToInt(item -> valuesOf(item, field)).map(value -> field == WEEKDAY && value == 0 ? 7 : value)
        .distinct().sorted().mapToObj(Integer::toString).collect(Collectors.joining(","));
  }

  private IntStream valuesOf(String item, Field field) {
    var match = ITEM.matcher(field == WEEKDAY ? item.replaceFirst("(?<!sun)-sun", "-7") : item);
    require(match.matches(), FORM);
    if (match.group("only") != null) return IntStream.of(numberOf(match.group("only"), field));
    boolean isStar = match.group("from") == null;
    int from = isStar ? field.least() : numberOf(match.group("from"), field), to = isStar ? field.most() : numberOf(match.group("to"), field);
    int step = match.group("step") == null ? 1 : Integer.parseInt(match.group("step"));
    require(from <= to && step <= field.stepMax(), "is out of range at " + item);
    return IntStream.iterate(from, value -> value <= to, value -> value + step);
  }

  private int numberOf(String value, Field field) {
    int number = Character.isDigit(value.charAt(0)) ? Integer.parseInt(value) : field.least() + field.names().indexOf(value);
    require(number >= field.least() && number <= field.most(), "is out of range at " + value);
    return number;
  }

  private void require(boolean condition, String why) {
    Arguments.require(condition, "The cron line \"" + text + "\" " + why);
  }
}
