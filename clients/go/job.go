package lockstep

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

const (
	// The wall clock can jump and the record can change, so no sleep is longer.
	sleepMsMax = 60_000
	skewMsMax  = 3_600_000
)

// A Job says when work is due. Set either Every, or Cron and TimeZone.
type Job struct {
	// Every is an interval from 1 second to 366 days. Its multiples since 1970 are due.
	Every time.Duration
	// Cron has minute, hour, day, month and weekday, as in "30 2 * * mon-fri".
	Cron string
	// TimeZone is a name such as "Europe/Berlin" or "UTC". On a system without zone files, such as a
	// scratch image, import _ "time/tzdata".
	TimeZone string
	// Missed says which times run that an outage or a long run has missed. Default: [MissedLatest].
	Missed Missed
	// Attempts is how often the work may fail for one due time. Default: 5.
	Attempts int
	// Backoff is the pause after the first failure. It doubles, up to ten minutes. Default: 5 seconds.
	Backoff time.Duration
}

// Missed says which of a job's missed times still run.
type Missed string

// With MissedNone, a run begins at most a minute late.
const (
	MissedLatest Missed = "latest"
	MissedAll    Missed = "all"
	MissedNone   Missed = "none"
)

// A Run is one call of a job's work.
type Run struct {
	// Due is the time that this run is for, in UTC.
	Due time.Time
	// Attempt is above 1 after a failure or an interruption.
	Attempt int
}

// JobWork does one run. If it stops early it must return an error, because nil records the run as done.
// Its context is that of [Work].
type JobWork func(ctx context.Context, hold *Hold, run Run) error

// Schedule calls work for each due time, on one of all instances that make this call. An error or a
// panic is logged, and the run is tried again. If its holder is lost or stops, another instance repeats it.
//
// Schedule waits out an outage. It returns nil when the client closes, the error of ctx, or a refusal.
func (c *Client) Schedule(ctx context.Context, name string, job Job, work JobWork, options ...LockOption) error {
	rules, err := rulesOf(job)
	if err != nil {
		return err
	} else if work == nil {
		return invalid("work is nil")
	}
	return c.runRecipe(ctx, "job", name, options, func(r *recipe) error {
		return (&scheduledJob{recipe: r, rules: rules, work: work, key: name + ".job/record", isNew: true}).run()
	})
}

func rulesOf(job Job) (j jobRules, err error) {
	job.Missed, job.Attempts, job.Backoff = cmp.Or(job.Missed, MissedLatest), cmp.Or(job.Attempts, 5), cmp.Or(job.Backoff, 5*time.Second)
	j.Job = job
	switch every := job.Every.Milliseconds(); {
	case job.Missed != MissedLatest && job.Missed != MissedAll && job.Missed != MissedNone:
		err = invalid("Missed must be MissedLatest, MissedAll or MissedNone, not %q", job.Missed)
	case job.Attempts < 1:
		err = invalid("Attempts must be 1 or more, not %d", job.Attempts)
	case job.Every == 0 && job.Cron != "" && job.TimeZone != "":
		line := plainLine(job.Cron)
		j.schedule = line + " " + job.TimeZone
		j.next, err = cronTimes(line, job.TimeZone)
	case job.Every == 0 || job.Cron != "" || job.TimeZone != "":
		err = invalid("give either Every, or Cron with a TimeZone such as \"Europe/Berlin\"")
	case job.Every%time.Millisecond != 0 || every < 1000 || every > 366*dayMs:
		err = invalid("Every must be whole milliseconds, from 1 second to 366 days, not %v", job.Every)
	default:
		j.schedule = fmt.Sprintf("every %d ms", every)
		j.next = func(after int64) int64 { return (after/every + 1) * every }
	}
	return j, cmp.Or(err, checkDuration("Backoff", job.Backoff, 0, durationMax))
}

// A scheduledJob sleeps by its own clock, and lets the record decide under the lock.
type scheduledJob struct {
	*recipe
	rules jobRules
	work  JobWork
	key   string
	isNew bool
	// As last read or written. Each write expects it.
	revision int64
}

func nowMs() int64 { return time.Now().UnixMilli() }

func (j *scheduledJob) run() error {
	for {
		record, err := j.read(j.running)
		if err != nil {
			return err
		}
		if step := j.rules.step(record, nowMs(), j.isNew); step.isWait {
			if record.After > nowMs()+skewMsMax {
				j.warn("The job is recorded as done until a future time, so a clock is or was wrong. Once it is right, delete the key",
					"key", j.key, "until", time.UnixMilli(record.After).UTC())
			}
			sleep(j.running, time.Duration(min(step.due-nowMs(), sleepMsMax))*time.Millisecond)
		} else if err := j.withLock(j.running, j.claim.title()+".job/run", j.claim.owner, false, j.act); err != nil {
			return err
		}
	}
}

func (j *scheduledJob) act(t turn) error {
	before, err := j.read(t.unstopped)
	if err != nil {
		return err
	}
	step := j.rules.step(before, nowMs(), j.isNew)
	if sleep(t.unstopped, step.pause); step.isWait || t.isStopping() {
		return nil
	}
	if step.write != nil {
		_, err := j.write(t.unstopped, step.write)
		return err
	}
	record := j.rules.started(*before, runRecord{Due: step.due, Owner: j.claim.owner, Token: t.Token(), StartedAt: nowMs()})
	if isWritten, err := j.write(t.unstopped, record); !isWritten || t.isStopping() {
		return err
	}
	run := Run{time.UnixMilli(step.due).UTC(), record.Run.Attempt}
	failure := guarded(func() error { return j.work(t.ctx, t.Hold, run) })
	// Work that has released its own hold has not lost it.
	if isLost := t.Err() != nil && t.loss() != ""; isLost || failure != nil && t.isStopping() {
		return nil // An interruption is no failure.
	} else if failure != nil {
		j.warn("The job has failed", "due", run.Due, "attempt", run.Attempt, "error", failure)
	}
	// The work was done under the hold. That stays true if an outage now ends the hold.
	_, err = j.write(j.running, j.rules.returned(*record, failure, nowMs()))
	return err
}

func (j *scheduledJob) read(ctx context.Context) (*jobRecord, error) {
	var entry *Entry
	err := j.persist(ctx, func() (err error) {
		entry, err = j.client.Entry(ctx, j.key)
		return err
	})
	if j.revision = 0; entry == nil {
		return nil, err
	}
	j.revision = entry.Revision
	record, err := recordOf(entry)
	if err == nil {
		j.see(record)
	}
	return record, err
}

func (j *scheduledJob) see(record *jobRecord) {
	j.isNew = j.isNew && record.Schedule != j.rules.schedule
}

// write returns false if someone else has changed the record. The context ends only its repetitions.
func (j *scheduledJob) write(ctx context.Context, record *jobRecord) (isWritten bool, err error) {
	text, _ := json.Marshal(record)
	err = j.persist(ctx, func() error {
		ctx := context.WithoutCancel(ctx)
		revision, err := j.client.Put(ctx, j.key, text, IfRevision(j.revision))
		if errors.Is(err, ErrConflict) { // An attempt that got no answer may have written it.
			var found *Entry
			if found, err = j.client.Entry(ctx, j.key); found == nil || !bytes.Equal(found.Value, text) {
				return err
			}
			revision = found.Revision
		}
		if isWritten = err == nil; isWritten {
			j.revision = revision
			j.see(record)
		}
		return err
	})
	return isWritten, err
}
