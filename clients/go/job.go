package lockstep

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

// After its report, an instance keeps its offer until the cluster has recorded that, but no longer than this.
const recordedWithin = 3 * time.Second

// A Job says when work is due. Set either Every, or Cron and TimeZone.
type Job struct {
	// Every is an interval from 1 second to 366 days. Its multiples since 1970 are due.
	Every time.Duration
	// Cron has minute, hour, day, month and weekday, as in "30 2 * * mon-fri". Seconds may come first.
	Cron string
	// TimeZone is a name such as "Europe/Berlin" or "UTC". The cluster has the zone data.
	TimeZone string
	// Missed says which times run that an outage or a long run has missed. Default: [MissedLatest].
	Missed Missed
	// Attempts is how often the work may fail for one due time. Default: 5.
	Attempts int
	// Backoff is the pause after the first failure. It doubles, up to ten minutes. Default: 5 seconds.
	Backoff time.Duration
	// TimeLimit is how long an attempt may last. It has then failed, and its work is asked to stop. Default: no limit.
	TimeLimit time.Duration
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

// Schedule calls work for each due time, on one of all instances that make this call, under the lock name.
// An error or a panic is logged, and the run is tried again. If its holder is lost or stops, another instance repeats it.
//
// Schedule waits out an outage. It returns nil when the client closes, the error of ctx, a refusal, or [ErrInvalid].
func (c *Client) Schedule(ctx context.Context, name string, job Job, work JobWork, options ...LockOption) error {
	if work == nil {
		return invalid("work is nil")
	}
	return c.runRecipe(ctx, "job", name, options, func(r *recipe) error {
		return r.serve(job.offer(r.claim.owner), "run/to-", scheduledJob{r, work}.obey)
	})
}

func (j Job) offer(owner string) map[string]any {
	fields := map[string]any{"owner": owner}
	set := func(name string, isSet bool, value any) {
		if isSet {
			fields[name] = value
		}
	}
	set("every", j.Every != 0, float64(j.Every)/float64(time.Millisecond))
	set("cron", j.Cron != "", j.Cron)
	set("timeZone", j.TimeZone != "", j.TimeZone)
	set("missed", j.Missed != "", j.Missed)
	set("attempts", j.Attempts != 0, j.Attempts)
	set("backoff", j.Backoff != 0, j.Backoff.Milliseconds())
	set("timeLimit", j.TimeLimit != 0, j.TimeLimit.Milliseconds())
	return fields
}

// Under this key, the context of a job's work has a function that returns whether the run still holds the job's lock.
type runKey struct {
	client *Client
	name   string
}

// refuseLockOfRun keeps a job's work from waiting for its own run. Its author may not know that the lock is held.
func (c *Client) refuseLockOfRun(ctx context.Context, claim claim) error {
	for _, name := range claim.names {
		if isHeld, ok := ctx.Value(runKey{c, name}).(func() bool); ok && isHeld() {
			return fmt.Errorf("%w: this run of the job %q already holds that lock; use the work's hold, or another name", ErrRefused, name)
		}
	}
	return nil
}

type scheduledJob struct {
	*recipe
	work JobWork
}

type jobReport struct {
	Outcome string `json:"outcome"`
	Token   int64  `json:"token,omitzero"`
	Lock    string `json:"lock,omitzero"`
	Error   string `json:"error,omitzero"`
}

func (j scheduledJob) obey(wanted context.Context, held offer, given *order) (err error) {
	if given.revision != 0 {
		run, hasBegun := Run{time.UnixMilli(given.Due).UTC(), given.Attempt}, false
		ordered, cancel := given.limit(j.running) // Work that has begun outlasts its offer.
		defer cancel()
		claim := j.claim
		claim.isRun = true
		err = j.withLock(ordered, claim, claim.title(), func(t turn) error {
			if hasBegun = !held.isStopping() && !t.isStopping(); !hasBegun {
				return nil
			}
			revision, err := j.report(given.revision, jobReport{Outcome: "running", Token: t.Token(), Lock: string(t.contender.keys[0])})
			if revision == 0 {
				return err
			}
			outcome, failure := j.attempt(held, t, func() error { return j.work(t.ctx, t.Hold, run) })
			return j.end(revision, run, jobReport{Outcome: outcome, Token: t.Token()}, failure)
		})
		if !hasBegun && !errors.Is(err, ErrRefused) {
			return nil
		} else if !hasBegun {
			err = j.end(given.revision, run, jobReport{Outcome: "failed"}, err)
		}
		sleep(given.current, recordedWithin)
	}
	if err == nil {
		<-wanted.Done()
	}
	return err
}

func (j scheduledJob) end(revision int64, run Run, fields jobReport, failure error) (err error) {
	if failure != nil {
		fields.Error = summary(failure)
		j.warn("The job has failed", "due", run.Due, "attempt", run.Attempt, "error", failure)
	}
	if revision, err = j.report(revision, fields); revision == 0 && fields.Outcome == "succeeded" {
		j.warn("The job's success was not confirmed, and may not count", "due", run.Due, "attempt", run.Attempt)
	}
	return err
}

// report returns the key's new revision, or 0 if it no longer has the expected one.
func (j scheduledJob) report(expected int64, fields jobReport) (revision int64, err error) {
	ctx, key := context.WithoutCancel(j.running), j.folder()+"report"
	text, _ := json.Marshal(fields)
	err = j.persist(j.running, func() (err error) {
		if revision, err = j.client.Put(ctx, key, text, IfRevision(expected)); !errors.Is(err, ErrConflict) {
			return err
		}
		found, err := j.client.Entry(ctx, key) // A put that got no answer may have written it.
		if found != nil && bytes.Equal(found.Value, text) {
			revision = found.Revision
		}
		return err
	})
	return revision, err
}
