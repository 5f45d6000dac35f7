package main

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

type protocol struct {
	name string
	// For each member: this many workers share a client, and each takes `batch` locks per beat.
	workers, batch int
	// Returns a function that takes and releases the locks of one batch.
	locker func(member int) func(name string) error
	// Connects, makes one request and disconnects.
	visit func(member int) error
	// Starts a watcher, a holder and a standby. `end` writes the watched key and releases the lock.
	quiet func(q quiet) (end func())
}

// What quiet clients have seen: nil is the write or the grant, which only `end` may cause.
type quiet struct{ watcher, standby chan error }

// All workers start on the same beat, so that their writes share log entries.
const (
	holdBeat  = time.Second
	visitBeat = 2 * time.Second
	visitors  = 5
)

var tally struct {
	sync.Mutex
	holds, visits int
	tookMs        []int64
}

// A worker that has fallen behind catches up.
func pace(start time.Time, beat time.Duration, step func(n int)) {
	for n := 1; ; n++ {
		time.Sleep(time.Until(start.Add(time.Duration(n) * beat)))
		step(n)
	}
}

// Workers join over a minute and a half, while the members' code is being compiled.
func joining(start time.Time, worker, workers int) time.Time {
	return start.Add(time.Duration(90*worker/workers) * time.Second)
}

func load(p protocol, member int, start time.Time) {
	hold := p.locker(member)
	for worker := range p.workers {
		go pace(joining(start, worker, p.workers), holdBeat, func(n int) {
			began := time.Now()
			if failed(p.name+" hold", hold(fmt.Sprintf("orders/%d-%d-%d", n, member, worker))) {
				return
			}
			tally.Lock()
			defer tally.Unlock()
			tally.holds += p.batch
			tally.tookMs = append(tally.tookMs, time.Since(began).Milliseconds())
		})
	}
	for i := range visitors {
		go pace(joining(start, i+1, visitors).Add(time.Duration(i%2)*holdBeat+holdBeat/2), visitBeat, func(int) {
			if !failed(p.name+" visit", p.visit(member)) {
				tally.Lock()
				defer tally.Unlock()
				tally.visits++
			}
		})
	}
}

func sample(int) {
	tally.Lock()
	defer tally.Unlock()
	took := tally.tookMs
	tally.tookMs = nil
	if len(took) == 0 {
		took = []int64{patience.Milliseconds()}
	}
	slices.Sort(took)
	emit(map[string]any{
		"kind": "load", "holds": tally.holds, "connections": tally.visits,
		"medianMs": took[len(took)/2], "p99Ms": took[len(took)*99/100],
	})
}

func expectOnlyAtEnd(who string, seen chan error, ending chan struct{}) {
	select {
	case err := <-seen:
		say("noticed", who, " woke early: ", err)
		return
	case <-ending:
	}
	select {
	case err := <-seen:
		if err != nil {
			say("noticed", who, ": ", err)
		}
	case <-time.After(patience):
		say("noticed", who, " did not wake at the end")
	}
}

func soak(protocols ...protocol) {
	var ends []func()
	var waiting sync.WaitGroup
	ending := make(chan struct{})
	for _, p := range protocols {
		q := quiet{make(chan error), make(chan error)}
		ends = append(ends, p.quiet(q))
		waiting.Go(func() { expectOnlyAtEnd(p.name+" watcher", q.watcher, ending) })
		waiting.Go(func() { expectOnlyAtEnd(p.name+" standby", q.standby, ending) })
	}
	start := time.Now()
	for _, p := range protocols {
		for member := range settings.Etcd {
			load(p, member, start)
		}
	}
	go pace(start, 10*time.Second, sample)
	runUntilEndOfInput()
	close(ending)
	for _, end := range ends {
		end()
	}
	waiting.Wait()
}
