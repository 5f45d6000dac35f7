package lockstep.client;

import static java.time.ZoneOffset.UTC;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Test;

class CronLineTest {
  /** A field of a line, and the values that it stands for. */
  record Field(String text, BitSet values) {}

  static final Field ANY = new Field("*", new BitSet());
  final Random random = new Random(1);

  Field field(int least, int most, String names, boolean mayHaveStar) {
    var items = new ArrayList<String>();
    var values = new BitSet();
    for (int count = random.nextInt(1, 3); count > 0; count--) {
      int from = random.nextInt(random.nextInt(4) == 0 ? most - 3 : least, most + 1), to = from, step = 1, kind = random.nextInt(4);
      var item = show(from - least, from, names);
      if (kind > 0 && from < most) {
        to = random.nextInt(from + 1, most + 1);
        item = (item + "-" + show(to - least, to, names)).replace("sun-sun", "0-7");
        if (kind == 3 && mayHaveStar) {
          from = least;
          to = most;
          item = "*";
        }
        if (kind > 1) {
          step = random.nextInt(1, most - least + 1);
          item += "/" + step;
        }
      }
      for (int value = from; value <= to; value += step) values.set(value);
      items.add(item);
    }
    return new Field(String.join(",", items), values);
  }

  String show(int at, int value, String names) {
    return names.isEmpty() || random.nextBoolean() ? Integer.toString(value) : names.split(" ")[at];
  }

  /** Returns 0 if no date matches. */
  static long search(long after, Field minute, Field hour, Field day, Field month, Field weekday) {
    var from = Instant.ofEpochMilli(after).atOffset(UTC);
    for (var at = from.truncatedTo(ChronoUnit.MINUTES).plusMinutes(1); at.getYear() < from.getYear() + 9; at = at.plusMinutes(1)) {
      int number = at.getDayOfWeek().getValue();
      boolean isDay = day == ANY && weekday == ANY || day.values.get(at.getDayOfMonth()) || weekday.values.get(number) || weekday.values.get(number % 7);
      if (!isDay || !month.values.get(at.getMonthValue())) at = at.withHour(23).withMinute(59);
      else if (hour.values.get(at.getHour()) && minute.values.get(at.getMinute())) return at.toInstant().toEpochMilli();
    }
    return 0;
  }

  @Test
  void matchesLikeBruteForce() {
    for (int round = 0; round < Integer.getInteger("rounds", 500); round++) {
      boolean hasDay = random.nextBoolean(), hasWeekday = random.nextBoolean();
      Field minute = field(0, 59, "", true), hour = field(0, 23, "", true), day = hasDay ? field(1, 31, "", !hasWeekday) : ANY;
      var month = field(1, 12, "jan feb mar apr may jun jul aug sep oct nov dec", true);
      var weekday = hasWeekday ? field(0, 7, "sun mon tue wed thu fri sat sun", !hasDay) : ANY;
      var line = String.join(" ", minute.text, hour.text, day.text, month.text, weekday.text);
      long after = 1_700_000_000_000L + random.nextLong(1500 * 86_400_000L);
      if (search(after, minute, hour, day, month, weekday) == 0) {
        assertThrows(IllegalArgumentException.class, () -> new CronLine(line), line);
        continue;
      }
      var cron = new CronLine(line);
      for (int count = 0; count < 3; count++) {
        long expected = search(after, minute, hour, day, month, weekday);
        assertEquals(expected, cron.matchAfter(after), line + " after " + after);
        after = expected;
      }
    }
  }

  @Test
  void findsLeapDays() {
    for (var years : List.of(List.of(2024, 2028), List.of(2096, 2104))) {
      var days = years.stream().map(year -> Instant.parse(year + "-02-29T00:00:00Z").toEpochMilli()).toList();
      assertEquals(days.get(1), new CronLine("0 0 29 2 *").matchAfter(days.get(0)));
    }
  }

  @Test
  void refusesAStepAboveItsField() {
    for (var line : List.of("*/90 * * * *", "0 */25 * * *", "0 0 */32 * *", "0 0 1 */13 *", "0 0 * * */8")) {
      assertThrows(IllegalArgumentException.class, () -> new CronLine(line), line);
    }
  }
}
