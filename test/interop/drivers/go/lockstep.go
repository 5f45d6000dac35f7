// Our own Go client, in the holders check and the ordinary day.
package main

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"lockstep.invalid/lockstep"
)

func init() {
	recipes["holders lockstep-go"] = func(args []string) (calls, error) {
		// The client gives the first member a third of its timeout.
		client, err := connectLockstep(args[0], 3*limit)
		var hold *lockstep.Hold
		return calls{
			"acquire": func(args []string) (err error) {
				hold, err = client.Lock(ctx, args[0], lockstep.WithTTL(leaseTime), lockstep.WithWait(limit))
				return err
			},
			"release": func([]string) error {
				last := hold
				if hold = nil; last == nil {
					return nil
				}
				return last.Release()
			},
		}, err
	}
	addPrograms("lockstep-go", func(p program) (step, error) {
		client, err := connectLockstep(p.address, 0)
		if err != nil {
			return nil, err
		}
		if p.recipe == "Lead" {
			return campaign(p, client), nil
		}
		return func() error {
			err := client.WithLock(ctx, p.name, func(context.Context, *lockstep.Hold) error {
				p.workAsHolder()
				return nil
			})
			if errors.Is(err, lockstep.ErrLost) {
				p.report("lost-hold", err.Error())
			}
			return err
		}, nil
	})
}

func connectLockstep(addresses string, timeout time.Duration) (*lockstep.Client, error) {
	return lockstep.Connect(ctx, lockstep.Options{
		Endpoints: []string{addresses}, Timeout: timeout, Logger: slog.New(slog.DiscardHandler)})
}

// The step waits until the election has a leader.
func campaign(p program, client *lockstep.Client) step {
	go func() {
		err := client.Lead(ctx, p.name, func(term context.Context, _ *lockstep.Hold) error {
			<-term.Done()
			p.report("lost-hold", context.Cause(term).Error())
			return nil
		})
		if err != nil {
			p.report("error", err.Error())
		}
	}()
	return func() error {
		for ; ; time.Sleep(500 * time.Millisecond) {
			if leader, err := client.Leader(ctx, p.name); leader != nil || err != nil {
				return err
			}
		}
	}
}
