package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"sync"

	"lockstep.invalid/lockstep"
)

type turn struct {
	ctx      context.Context
	hold     *lockstep.Hold
	subject  int64
	attempt  int
	endings  chan string
	hasEnded bool
}

type recipeCall struct {
	mu      sync.Mutex
	given   object
	turns   []*turn
	outcome string
	cancel  context.CancelFunc
}

func recipe(id, clientID, how, name string, given object) {
	ctx, cancel := context.WithCancel(ctx)
	c, client := &recipeCall{given: given, outcome: "pending", cancel: cancel}, find[*lockstep.Client](clientID)
	objects.Store(id, c)
	text := func(name string) string { value, _ := given[name].(string); return value }
	number := func(name string) float64 { value, _ := given[name].(float64); return value }
	go func() {
		var err error
		if how == "schedule" {
			job := lockstep.Job{Every: ms(number("every")), Cron: text("cron"), TimeZone: text("timeZone"),
				Missed: lockstep.Missed(text("missed")), Attempts: int(number("attempts")), Backoff: ms(number("backoff")),
				TimeLimit: ms(number("timeLimit"))}
			if given["backoff"] == 0.0 { // In Go, 0 stands for the default.
				job.Backoff = 1
			}
			err = client.Schedule(ctx, name, job, func(ctx context.Context, hold *lockstep.Hold, run lockstep.Run) error {
				if inner := text("takes"); inner != "" {
					if err := client.WithLock(ctx, inner, func(context.Context, *lockstep.Hold) error { return nil }); err != nil {
						return err
					}
				}
				return c.take(&turn{ctx: ctx, hold: hold, subject: run.Due.UnixMilli(), attempt: run.Attempt})
			}, optionsOf(given)...)
		} else {
			group := lockstep.Group{Partitions: int(number("partitions")), Value: text("value"), Instance: text("instance")}
			err = client.Share(ctx, name, group, func(ctx context.Context, hold *lockstep.Hold, partition int) error {
				return c.take(&turn{ctx: ctx, hold: hold, subject: int64(partition)})
			}, optionsOf(given)...)
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.outcome = outcomeOf(err); c.outcome == "cancelled" && ctx.Err() != nil {
			c.outcome = "ok"
		}
	}()
}

func (c *recipeCall) take(t *turn) error {
	t.endings = make(chan string, 1)
	c.mu.Lock()
	if planned, _ := c.given["endings"].([]any); len(c.turns) < len(planned) {
		t.endings <- planned[len(c.turns)].(string)
	}
	c.turns = append(c.turns, t)
	c.mu.Unlock()
	c.note("begin", t)
	ending, stopping := "return", t.hold.Stopping()
	if c.given["onStop"] == "stay" {
		stopping = nil
	}
	select {
	case ending = <-t.endings:
	case <-stopping:
	}
	c.note("end", t)
	c.mu.Lock()
	defer c.mu.Unlock()
	if t.hasEnded = true; ending == "return" {
		return nil
	} else if ending == "fatal" || t.attempt == 2 { // A panic must count like an error.
		panic(errWork)
	}
	return errWork
}

func (c *recipeCall) note(what string, t *turn) {
	if path, ok := c.given["log"].(string); ok {
		file := must(os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600))
		defer file.Close()
		must(fmt.Fprintf(file, "[%q,%d,%d]\n", what, t.subject, t.hold.Token()))
	}
}

func turns(id string) object {
	c := find[*recipeCall](id)
	c.mu.Lock()
	defer c.mu.Unlock()
	all := []object{}
	for _, t := range c.turns {
		one := object{"subject": t.subject, "token": t.hold.Token(), "flags": "ended"}
		if t.attempt > 0 {
			one["attempt"] = t.attempt
		}
		if !t.hasEnded {
			one["flags"] = flagsOf(t.ctx, t.hold)
		}
		all = append(all, one)
	}
	return object{"turns": all, "outcome": c.outcome}
}

func end(id, ending string, subject any) {
	c := find[*recipeCall](id)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range c.turns {
		if own := any(float64(t.subject)); cmp.Or(subject, own) == own && len(t.endings) == 0 {
			t.endings <- ending
		}
	}
}

func watchedInstances(client, name string) []lockstep.Instance {
	id := client + " instances"
	if find[*lockstep.Config[[]lockstep.Instance]](id) == nil {
		objects.Store(id, must(find[*lockstep.Client](client).WatchInstances(ctx, name)))
	}
	return find[*lockstep.Config[[]lockstep.Instance]](id).Value()
}
