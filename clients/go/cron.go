package lockstep

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/robfig/cron/v3"
)

const dayMs = 86_400_000

var (
	cronMacros = map[string]string{"@hourly": "0 * * * *", "@daily": "0 0 * * *", "@midnight": "0 0 * * *",
		"@weekly": "0 0 * * 0", "@monthly": "0 0 1 * *", "@yearly": "0 0 1 1 *", "@annually": "0 0 1 1 *"}
	// The grammar that all clients' libraries share.
	cronGrammar = regexp.MustCompile(fmt.Sprintf(`^%[1]s %[1]s %[1]s %[2]s %[3]s$`, cronField(`\d\d?`),
		cronField(`\d\d?|jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec`), cronField(`0?[0-7]|sun|mon|tue|wed|thu|fri|sat`)))
	cronStep       = regexp.MustCompile(`/(\d+)`)
	weekdayNumbers = strings.NewReplacer("*", "0-7", "sun-sun", "0-0", "-sun", "-7",
		"sun", "0", "mon", "1", "tue", "2", "wed", "3", "thu", "4", "fri", "5", "sat", "6")
)

func cronField(value string) string {
	return fmt.Sprintf(`%[1]s(,%[1]s)*`, fmt.Sprintf(`((\*|(%[1]s)-(%[1]s))(/[1-9]\d?)?|%[1]s)`, value))
}

// plainLine returns a cron line in lower case with single spaces, and without a macro.
func plainLine(given string) string {
	line := strings.Join(strings.Fields(strings.ToLower(given)), " ")
	return cmp.Or(cronMacros[line], line)
}

// cronMatcher returns the function for the next reading of a wall clock that matches, as if in UTC.
func cronMatcher(line string) (func(wall int64) int64, error) {
	if !cronGrammar.MatchString(line) {
		return nil, invalid("Cron %q must be minute, hour, day, month and weekday, as in \"30 2 * * mon-fri\"", line)
	}
	fields := strings.Fields(line)
	day, weekday := fields[2], fields[4]
	if day != "*" && weekday != "*" && strings.Contains(day+weekday, "*") {
		return nil, invalid("Cron %q has both a day and a weekday, so write them without *, as in 1-31/2", line)
	}
	for at, size := range []int{60, 24, 31, 12, 7} {
		for _, match := range cronStep.FindAllStringSubmatch(fields[at], -1) {
			if step, _ := strconv.Atoi(match[1]); step > size {
				return nil, invalid("Cron %q is out of range: the step %d is above %d", line, step, size)
			}
		}
	}
	dates, err := cron.ParseStandard("TZ=UTC " + strings.Join(fields[:4], " ") + " *")
	// The library knows no weekday 7, so it reads the weekdays as minutes.
	weekdays, weekdayErr := cron.ParseStandard(weekdayNumbers.Replace(weekday) + " * * * *")
	if err = cmp.Or(err, weekdayErr); err != nil {
		return nil, invalid("Cron %q is out of range: %v", line, err)
	}
	if bits := weekdays.(*cron.SpecSchedule).Minute; weekday != "*" {
		dates.(*cron.SpecSchedule).Dow = bits | bits>>7
	}
	if dates.Next(time.UnixMilli(0)).IsZero() {
		return nil, invalid("Cron %q matches no date", line)
	}
	return func(wall int64) int64 {
		// The library looks five years ahead, and leap years can be eight apart.
		for from := time.UnixMilli(wall).UTC(); ; from = from.AddDate(4, 0, 0) {
			if next := dates.Next(from); !next.IsZero() {
				return next.UnixMilli()
			}
		}
	}, nil
}

// cronTimes returns the function for the first due time after a time. Libraries disagree about
// summer time, so the zone is applied here, alike in every client. In Berlin, `30 2 * * *` is due at
// 03:30 on the night that skips 02:30, and at the first 02:30 on the night that has two.
// `30 * * * *` is due at both.
func cronTimes(line, timeZone string) (func(after int64) int64, error) {
	matchAfter, err := cronMatcher(line)
	if err != nil {
		return nil, err
	}
	// Abbreviations such as IST and CST each stand for several zones.
	if timeZone != "UTC" && !strings.Contains(timeZone, "/") {
		return nil, invalid("TimeZone must be like \"Europe/Berlin\" or \"UTC\", not %q", timeZone)
	}
	zone, err := time.LoadLocation(timeZone)
	if err != nil {
		return nil, invalid("%v; correct TimeZone, or import _ \"time/tzdata\" if this system has no zone files", err)
	}
	isHourly := strings.Fields(line)[1] == "*"
	offsetAt := func(at int64) int64 {
		_, seconds := time.UnixMilli(at).In(zone).Zone()
		return int64(seconds) * 1000
	}
	timesOf := func(wall int64) []int64 {
		first, second := wall-offsetAt(wall-dayMs), wall-offsetAt(wall+dayMs)
		switch {
		case second+offsetAt(second) != wall:
			return []int64{first}
		case first+offsetAt(first) != wall:
			return []int64{second}
		case isHourly:
			return []int64{first, second}
		}
		return []int64{first}
	}
	return func(after int64) int64 {
		best, wall := int64(math.MaxInt64), matchAfter(after+min(offsetAt(after-dayMs), offsetAt(after+dayMs)))
		// Near a change of the clocks, a later reading can come at an earlier time.
		for ; wall-max(offsetAt(wall-dayMs), offsetAt(wall+dayMs)) < best; wall = matchAfter(wall) {
			for _, due := range timesOf(wall) {
				if due > after {
					best = min(best, due)
				}
			}
		}
		return best
	}, nil
}
