// Our own Go client. ../libraries.ts describes the calls.
package main

import (
	"context"
	"log/slog"
	"time"

	"lockstep.invalid/lockstep"
)

func connectLockstep(w worker) (*lockstep.Client, error) {
	// The client gives the first member a third of its timeout.
	return lockstep.Connect(ctx, lockstep.Options{
		Endpoints: []string{w.addresses}, Timeout: 3 * limit, Logger: slog.New(slog.DiscardHandler)})
}

func init() {
	addWorker("lockstep lock", func(w worker) (calls, error) {
		client, err := connectLockstep(w)
		var options []lockstep.LockOption
		if limit > 0 {
			options = append(options, lockstep.WithTTL(leaseTime), lockstep.WithWait(limit))
		}
		var hold *lockstep.Hold
		return calls{
			"acquire": func(args []string) (err error) {
				hold, err = client.Lock(ctx, args[0], options...)
				return err
			},
			"release": func([]string) error { return unless(lockstep.ErrLost, hold.Release()) },
		}, err
	})
	// The step waits until the election has a leader.
	addWorker("lockstep lead", func(w worker) (calls, error) {
		client, err := connectLockstep(w)
		if err != nil {
			return nil, err
		}
		go func() {
			w.report("error", client.Lead(ctx, w.name, func(term context.Context, _ *lockstep.Hold) error {
				<-term.Done()
				w.report("lost-hold", context.Cause(term))
				return nil
			}))
		}()
		return steps(func() error {
			for ; ; time.Sleep(500 * time.Millisecond) {
				if leader, err := client.Leader(ctx, w.name); leader != nil || err != nil {
					return err
				}
			}
		}), nil
	})
}
