package lockstep

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"
)

const (
	// With MissedNone, a run may begin this late.
	lateMsMax = 60_000
	// Work that kills its process each time must not block the later runs.
	interruptionsMax = 10
	backoffMax       = 10 * time.Minute
)

// A jobRecord has the format in docs/internals/client.md. Times are milliseconds since 1970.
type jobRecord struct {
	Schedule string `json:"schedule"`
	// No time up to this one gets a new run.
	After int64 `json:"after"`
	Next  int64 `json:"next"`
	// The run that has begun and is not finished, and the one that finished last.
	Run  *runRecord `json:"run,omitempty"`
	Last *runRecord `json:"last,omitempty"`
}

type runRecord struct {
	Due       int64  `json:"due"`
	Attempt   int    `json:"attempt"`
	Failures  int    `json:"failures"`
	Outcome   string `json:"outcome"`
	Owner     string `json:"owner"`
	Token     int64  `json:"token"`
	StartedAt int64  `json:"startedAt"`
	EndedAt   int64  `json:"endedAt,omitempty"`
}

// jobRules say what an instance does about a record. They have no clock.
type jobRules struct {
	Job
	// Equal schedules have the same text in every client.
	schedule string
	// It returns the first due time after a time.
	next func(after int64) int64
}

// A jobStep is to wait until due, to write a record, or to run the work for due after a pause.
type jobStep struct {
	isWait bool
	write  *jobRecord
	due    int64
	pause  time.Duration
}

func recordOf(entry *Entry) (*jobRecord, error) {
	var record jobRecord
	var required struct {
		After, Next *int64
		Run         *struct{ Due, Attempt, Failures *int64 }
	}
	isValid := json.Unmarshal(entry.Value, &record) == nil && json.Unmarshal(entry.Value, &required) == nil
	numbers := []*int64{required.After, required.Next}
	if run := required.Run; run != nil {
		numbers = append(numbers, run.Due, run.Attempt, run.Failures)
	}
	if !isValid || slices.ContainsFunc(numbers, func(n *int64) bool { return n == nil || *n >= 1<<53 || *n <= -1<<53 }) {
		return nil, fmt.Errorf("%w: %q is no job's record; delete it, or rename the job", ErrRefused, entry.Key)
	}
	return &record, nil
}

// step takes isNew until the record has had this instance's schedule. Until then, it replaces another.
func (j jobRules) step(record *jobRecord, now int64, isNew bool) jobStep {
	if record == nil {
		return jobStep{write: j.settled(jobRecord{}, now)}
	}
	switch run := record.Run; {
	case run == nil:
	case run.Outcome == "retrying":
		return jobStep{due: run.Due, pause: min(min(j.Backoff, backoffMax)<<min(max(run.Failures-1, 0), 20), backoffMax)}
	case run.Attempt-run.Failures < interruptionsMax:
		return jobStep{due: run.Due}
	default:
		return jobStep{write: record.ended("abandoned", 0, now)}
	}
	if isNew && record.Schedule != j.schedule { // The new schedule has missed nothing while the old one was kept.
		return jobStep{write: j.settled(*record, max(record.After, min(now, record.Next-1)))}
	}
	due := j.next(record.After)
	if due > now {
		return jobStep{isWait: true, due: due}
	}
	if j.Missed != MissedAll {
		due = j.latestDue(due, now)
	}
	if j.Missed == MissedNone && now-due > lateMsMax {
		return jobStep{write: j.settled(*record, due)}
	}
	return jobStep{due: due}
}

// latestDue returns the last due time from due to end, by bisection: an outage may have missed millions.
func (j jobRules) latestDue(due, end int64) int64 {
	for j.next(due) <= end {
		middle := due + (end-due)/2
		if later := j.next(middle); later <= end {
			due = later
		} else {
			end = middle
		}
	}
	return due
}

func (j jobRules) settled(record jobRecord, after int64) *jobRecord {
	record.Schedule, record.After, record.Next = j.schedule, after, j.next(after)
	return &record
}

func (j jobRules) started(record jobRecord, run runRecord) *jobRecord {
	run.Attempt, run.Outcome = 1, "running"
	if before := record.Run; before != nil {
		run.Attempt, run.Failures = before.Attempt+1, before.Failures
	}
	record.Run = &run
	return j.settled(record, run.Due)
}

func (j jobRules) returned(record jobRecord, failure error, now int64) *jobRecord {
	switch {
	case failure == nil:
		return record.ended("succeeded", 0, now)
	case record.Run.Failures+1 < j.Attempts:
		return record.ended("retrying", 1, now)
	}
	return record.ended("failed", 1, now)
}

func (record jobRecord) ended(outcome string, newFailures int, now int64) *jobRecord {
	run := *record.Run
	run.Outcome, run.Failures, run.EndedAt = outcome, run.Failures+newFailures, now
	if record.Run = &run; outcome != "retrying" {
		record.Run, record.Last = nil, &run
	}
	return &record
}
