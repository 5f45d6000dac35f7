package lockstep

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// randomField returns a field of a cron line, and the values that it stands for.
func randomField(random *rand.Rand, least, most int, names string, mayHaveStar bool) (string, map[int]bool) {
	show := func(value int) string {
		if all := strings.Fields(names); len(all) > 0 && random.IntN(2) == 0 {
			return all[value-least]
		}
		return strconv.Itoa(value)
	}
	var items []string
	values := map[int]bool{}
	for range 1 + random.IntN(2) {
		from, step := least+random.IntN(most-least+1), 1
		if random.IntN(4) == 0 {
			from = most - random.IntN(4)
		}
		to, item := from, show(from)
		if kind := random.IntN(4); kind > 0 && from < most {
			to = from + 1 + random.IntN(most-from)
			if item += "-" + show(to); item == "sun-sun" {
				item = "0-7"
			}
			if kind == 3 && mayHaveStar {
				from, to, item = least, most, "*"
			}
			if kind > 1 {
				step = 1 + random.IntN(most-least)
				item += fmt.Sprint("/", step)
			}
		} else if item == "sun" {
			from, to = 0, 0
		}
		for value := from; value <= to; value += step {
			values[value] = true
		}
		items = append(items, item)
	}
	return strings.Join(items, ","), values
}

func TestCronMatchesLikeBruteForce(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		hasDay, hasWeekday := random.IntN(2) == 0, random.IntN(2) == 0
		minute, minutes := randomField(random, 0, 59, "", true)
		hour, hours := randomField(random, 0, 23, "", true)
		day, days := randomField(random, 1, 31, "", !hasWeekday)
		month, months := randomField(random, 1, 12, "jan feb mar apr may jun jul aug sep oct nov dec", true)
		weekday, weekdays := randomField(random, 0, 7, "sun mon tue wed thu fri sat sun", !hasDay)
		if !hasWeekday {
			weekday, weekdays = "*", nil
		}
		if !hasDay {
			day, days = "*", nil
		}
		search := func(from time.Time) int64 {
			for at := from.Truncate(time.Minute).Add(time.Minute); at.Year() < from.Year()+9; at = at.Add(time.Minute) {
				isDay := !hasDay && !hasWeekday || days[at.Day()] || weekdays[int(at.Weekday())] || at.Weekday() == 0 && weekdays[7]
				if !isDay || !months[int(at.Month())] {
					at = at.Truncate(24 * time.Hour).Add(24*time.Hour - time.Minute)
				} else if hours[at.Hour()] && minutes[at.Minute()] {
					return at.UnixMilli()
				}
			}
			return 0
		}
		line, from := strings.Join([]string{minute, hour, day, month, weekday}, " "), 1_700_000_000_000+random.Int64N(1500*dayMs)
		matchAfter, err := cronMatcher(line)
		for range 3 {
			expected := search(time.UnixMilli(from).UTC())
			if (err != nil) != (expected == 0) || err == nil && matchAfter(from) != expected {
				t.Fatalf("%q after %d: expected %d, error %v", line, from, expected, err)
			}
			from = expected
		}
	}
}

func TestCronFindsLeapDays(t *testing.T) {
	matchAfter, _ := cronMatcher("0 0 29 2 *")
	for from, to := range map[int]int{2024: 2028, 2096: 2104} {
		if next := matchAfter(time.Date(from, 2, 29, 0, 0, 0, 0, time.UTC).UnixMilli()); next != time.Date(to, 2, 29, 0, 0, 0, 0, time.UTC).UnixMilli() {
			t.Errorf("after %d comes %v", from, time.UnixMilli(next))
		}
	}
}

func TestCronRefusesAStepAboveItsField(t *testing.T) {
	for _, line := range []string{"*/90 * * * *", "0 */25 * * *", "0 0 */32 * *", "0 0 1 */13 *", "0 0 * * */8"} {
		if _, err := cronMatcher(line); !errors.Is(err, ErrInvalid) {
			t.Errorf("%q: %v", line, err)
		}
	}
}

func TestAJoinMovesOnlyTheNewShare(t *testing.T) {
	before := groupPlan{7, map[string][]int{"b": {0, 1, 2, 3}, "c": {4, 5, 6}}}
	expected := map[string][]int{"a": {3, 6}, "b": {0, 1, 2}, "c": {4, 5}}
	if shares := before.balanced(7, []string{"a", "b", "c"}).Shares; !maps.EqualFunc(shares, expected, slices.Equal) {
		t.Error(shares)
	}
}

func TestAPanicOrAnExitOfWorkIsAFailure(t *testing.T) {
	for expected, end := range map[string]func(){"panicked: broken": func() { panic("broken") }, "Goexit": runtime.Goexit} {
		if err := guarded(func() error { end(); return nil }); !strings.Contains(fmt.Sprint(err), expected) {
			t.Errorf("expected %q, got %v", expected, err)
		}
	}
}
