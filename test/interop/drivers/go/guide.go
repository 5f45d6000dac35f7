// The Go guide's file, in the holders check, the ordinary day and its own tests.
// lock/lock.go is a symbolic link to that file, because Go imports nothing from outside a module.
package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"lockstep.invalid/interop/drivers/go/lock"
)

// Runs WithLock in the background. Its work lasts until `release` or `fail`, even if it is cancelled.
type guideContender struct {
	client           *clientv3.Client
	started          chan struct{}
	outcome, results chan error
	cancel           context.CancelFunc
}

func init() {
	if leaseTime > 0 {
		lock.TTL = leaseTime
	}
	// Takes ADDRESSES, and optionally USER PASSWORD.
	recipes["holders go-guide"] = func(args []string) (calls, error) {
		client, err := connectAsGuide(append(args, "", ""))
		c := &guideContender{client: client}
		return calls{
			"acquire": func(args []string) error { c.start(args[0], limit, "-"); return c.granted() },
			"start":   func(args []string) error { c.start(args[0], duration(args[1]), args[2]); return nil },
			"granted": plain(c.granted),
			"cancel":  func([]string) error { c.cancel(); return nil },
			"release": func([]string) error { return c.finish(nil) },
			"fail":    func([]string) error { return c.finish(errors.New("the work has failed")) },
		}, err
	}
	addPrograms("go-guide", func(p program) (step, error) {
		client, err := connectAsGuide([]string{p.address, "", ""})
		return func() error {
			err := lock.WithLock(ctx, client, p.name, time.Minute, func(context.Context, int64) error {
				p.workAsHolder()
				return nil
			})
			if errors.Is(err, lock.ErrLost) {
				p.report("lost-hold", err.Error())
			}
			return err
		}, err
	})
}

func connectAsGuide(args []string) (*clientv3.Client, error) {
	return lock.Connect(clientv3.Config{
		Endpoints: strings.Split(args[0], ","), Username: args[1], Password: args[2], Logger: zap.NewNop()})
}

// The work reports its events under the given ID.
func (c *guideContender) start(name string, wait time.Duration, id string) {
	ctx, cancel := context.WithCancel(ctx)
	started, outcome, results := make(chan struct{}), make(chan error, 1), make(chan error, 1)
	c.started, c.outcome, c.results, c.cancel = started, outcome, results, cancel
	go func() {
		defer close(results)
		results <- lock.WithLock(ctx, c.client, name, wait, func(ctx context.Context, token int64) error {
			stop := context.AfterFunc(ctx, func() { fmt.Println(id, "saw cancelled") })
			defer stop()
			fmt.Println(id, "saw token", token)
			close(started)
			return <-outcome
		})
	}()
}

func (c *guideContender) granted() error {
	select {
	case <-c.started:
		return nil
	case err := <-c.results:
		if errors.Is(err, lock.ErrBusy) {
			return errNo
		}
		return err
	}
}

// Only the first call returns WithLock's error.
func (c *guideContender) finish(outcome error) error {
	select {
	case c.outcome <- outcome:
	default:
	}
	return <-c.results
}
