package lockstep

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"
	"unicode/utf8"
)

const (
	reportEvery = 250 * time.Millisecond
	// Work that has lasted this long no longer counts as failing. No pause before a restart is longer.
	healthyAfter = 30 * time.Second
)

// A Group describes shared work.
type Group struct {
	// Partitions is their number, which all instances must agree on. They are numbered from 0.
	Partitions int
	// Value is what this instance publishes, such as its address.
	Value string
	// Instance is a name that stays the same across restarts. With it, a restarted instance gets its partitions back.
	Instance string
}

// PartitionWork serves one partition until [Hold.Stopping] is closed. Its context is that of [Work].
type PartitionWork func(ctx context.Context, hold *Hold, partition int) error

// Share spreads the partitions evenly over all instances that make this call, and calls work on a
// goroutine for each partition of this one. When a partition moves, its work has the grace to finish.
// Work that ends earlier is called again after a pause. An error or a panic is logged, and can move the partition.
//
// Share waits out an outage. Once all work has ended, it returns nil if the client has closed, the
// error of ctx, or a refusal. It is refused while live instances have another number of partitions.
func (c *Client) Share(ctx context.Context, name string, group Group, work PartitionWork, options ...LockOption) error {
	if !utf8.ValidString(group.Value) || !utf8.ValidString(group.Instance) {
		return invalid("Value and Instance must be UTF-8 text")
	} else if work == nil {
		return invalid("work is nil")
	}
	return c.runRecipe(ctx, "group", name, options, func(r *recipe) error {
		fields := map[string]any{"partitions": group.Partitions, "owner": r.claim.owner, "value": group.Value,
			"ttl": r.claim.ttl.Milliseconds(), "reports": true}
		if group.Instance != "" {
			fields["instance"] = group.Instance
		}
		g := &sharedWork{recipe: r, work: work, tasks: map[int]*partitionTask{}}
		defer g.started.Wait()
		return r.serve(fields, "to-", g.obey)
	})
}

// sharedWork has the partitions of one instance. An order only says which to ask for: their locks exclude.
type sharedWork struct {
	*recipe
	work PartitionWork
	// The newest task of each partition, also if it is no longer wanted.
	tasks   map[int]*partitionTask
	started sync.WaitGroup
	// A partitionFailure for each task whose work has failed last.
	failures sync.Map
	// A hang for each hold that has ended before its work.
	hangs      sync.Map
	reported   string
	reportedAt time.Time
}

type partitionTask struct {
	partition int
	wanted    context.Context
	stop      context.CancelFunc
	ended     chan struct{}
}

type partitionFailure struct {
	count int
	text  string
	// It is zero unless the work is running again.
	since time.Time
}

type hang struct {
	partition int
	from      time.Time
}

func (f partitionFailure) isOver() bool {
	return !f.since.IsZero() && time.Since(f.since) >= healthyAfter
}

func (g *sharedWork) obey(wanted context.Context, held offer, given *order) (err error) {
	isWanted := map[int]bool{}
	for _, partition := range given.Partitions {
		isWanted[partition] = true
		if before := g.tasks[partition]; before == nil || before.wanted.Err() != nil {
			task := &partitionTask{partition: partition, ended: make(chan struct{})}
			task.wanted, task.stop = context.WithCancel(held.unstopped)
			g.tasks[partition] = task
			g.started.Go(func() { g.run(task, before, held) })
		}
	}
	for partition, task := range g.tasks {
		if !isWanted[partition] {
			task.stop()
		}
	}
	for err == nil && sleep(wanted, time.Until(g.reportedAt.Add(reportEvery))) {
		if g.reportedAt = time.Now(); given.revision != 0 {
			err = g.persist(wanted, func() error { return g.report(held, given.Ask) })
		}
	}
	return err
}

// report sends a request only if the answer or the failures have changed.
func (g *sharedWork) report(held offer, ask int) error {
	counts := map[int]int{}
	fields := map[string]any{"answer": ask, "failures": counts}
	for key, value := range g.failures.Range {
		if task, failure := key.(*partitionTask), value.(partitionFailure); task.wanted.Err() == nil && !failure.isOver() {
			counts[task.partition], fields["error"] = min(failure.count, 2), failure.text
		}
	}
	for _, value := range g.hangs.Range {
		if each := value.(hang); g.tasks[each.partition].wanted.Err() == nil && time.Now().After(each.from) {
			counts[each.partition], fields["error"] = 2, "The work goes on, although its hold has ended"
		}
	}
	if news := fmt.Sprint(held.id, " ", ask, counts); news != g.reported {
		g.reported = "" // The commit may be applied without an answer.
		text, _ := json.Marshal(fields)
		if _, err := held.Commit(held.unstopped, Put(g.folder()+"reports/"+held.id, text)); err != nil {
			return err
		}
		g.reported = news
	}
	return nil
}

// Work that outlasts its hold by a TTL keeps this instance from the partition, so it must move.
// Call the result when the work has ended.
func (g *sharedWork) watchForHang(t turn, partition int) context.CancelFunc {
	working, end := context.WithCancel(context.Background())
	context.AfterFunc(t.ctx, func() {
		g.hangs.Store(t.Hold, hang{partition, time.Now().Add(g.claim.ttl)})
		context.AfterFunc(working, func() { g.hangs.Delete(t.Hold) })
	})
	return end
}

func (g *sharedWork) run(task, before *partitionTask, held offer) {
	defer close(task.ended)
	defer g.failures.Delete(task)
	if before != nil {
		<-before.ended
	}
	var last partitionFailure
	for task.wanted.Err() == nil {
		var outcome string
		var failure error
		if err := g.withLock(task.wanted, g.claim, g.claim.title()+".partition/"+strconv.Itoa(task.partition), func(t turn) error {
			if last.since = time.Now(); last.count > 0 {
				g.failures.Store(task, last)
			}
			defer g.watchForHang(t, task.partition)()
			outcome, failure = g.attempt(held, t, func() error { return g.work(t.ctx, t.Hold, task.partition) })
			return nil
		}); errors.Is(err, ErrRefused) {
			failure = err
		}
		if outcome == "succeeded" || last.isOver() {
			last.count = 0
			g.failures.Delete(task)
		}
		if failure != nil {
			last = partitionFailure{count: last.count + 1, text: summary(failure)}
			g.failures.Store(task, last)
			g.warn("A partition's work has failed, and will be tried again", "partition", task.partition, "error", failure)
		}
		sleep(task.wanted, min(retryAfter<<min(max(last.count-1, 0), 5), healthyAfter))
	}
}
