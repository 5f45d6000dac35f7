// etcd's Go client. ../libraries.ts describes the calls.
package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
	"google.golang.org/grpc/connectivity"
)

type etcdLock struct {
	*clientv3.Client
	worker
	recipe  string
	session *concurrency.Session
	// Of the last attempt.
	key    func() string
	unlock func(context.Context) error
}

// By lock name: a function that waits for the transactions of `abandon`.
var batches sync.Map

func newEtcd(addresses string) (*clientv3.Client, error) {
	return clientv3.New(clientv3.Config{Endpoints: strings.Split(addresses, ","), Logger: zap.NewNop()})
}

func init() {
	for _, recipe := range []string{"Put", "Mutex", "Election", "batch"} {
		addWorker("clientv3 "+recipe, func(w worker) (calls, error) {
			client, err := newEtcd(w.addresses)
			if err != nil {
				return nil, err
			}
			c := &etcdLock{Client: client, worker: w, recipe: recipe}
			go c.reportDisconnects()
			if recipe == "Put" {
				return steps(func() error { return errorFrom(client.Put(ctx, w.name, w.id)) }), nil
			}
			return calls{
				"acquire": c.acquire, "release": c.release, "token": c.token, "isFree": c.isFree,
				"abandon": c.abandon, "settle": c.settle,
			}, c.keepSession()
		})
	}
}

func (c *etcdLock) reportDisconnects() {
	for connection := c.ActiveConnection(); ; {
		state := connection.GetState()
		connection.WaitForStateChange(ctx, state)
		if state == connectivity.Ready {
			c.report("disconnect", connection.GetState())
		}
	}
}

func (c *etcdLock) keepSession() (err error) {
	if c.session != nil && c.session.Ctx().Err() != nil {
		c.report("lost-hold", "the session has ended")
		c.session = nil
	}
	if c.session == nil {
		// 0 keeps the default.
		c.session, err = concurrency.NewSession(c.Client, concurrency.WithTTL(int(leaseTime.Seconds())))
	}
	return err
}

func limited(parent context.Context, call func(context.Context) error) error {
	if limit == 0 {
		return call(parent)
	}
	ctx, cancel := context.WithTimeout(parent, limit)
	defer cancel()
	return call(ctx)
}

func (c *etcdLock) acquire(args []string) error {
	if err := c.keepSession(); err != nil {
		return err
	}
	if c.recipe == "Election" {
		office := concurrency.NewElection(c.session, args[0])
		c.key, c.unlock = office.Key, office.Resign
		return office.Campaign(c.session.Ctx(), c.id)
	}
	mutex := concurrency.NewMutex(c.session, args[0])
	c.key, c.unlock = mutex.Key, mutex.Unlock
	return limited(c.session.Ctx(), mutex.Lock)
}

func (c *etcdLock) release([]string) error {
	if c.recipe != "batch" {
		return limited(ctx, c.unlock)
	}
	// All have a deadline that they should never reach.
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	wait := flood(ctx, c.Client, 20)
	time.Sleep(50 * time.Millisecond)
	return errors.Join(c.unlock(ctx), wait())
}

// It reads the key, because Campaign can return after its key has expired.
func (c *etcdLock) token([]string) error {
	found, err := c.Get(ctx, c.key())
	if err == nil && len(found.Kvs) > 0 {
		c.report("token", found.Kvs[0].CreateRevision)
	}
	return err
}

// Whether a rival would get the lock.
func (c *etcdLock) isFree(args []string) error {
	session, err := concurrency.NewSession(c.Client)
	if err != nil {
		return err
	}
	defer session.Close()
	return done(concurrency.NewMutex(session, args[0]).TryLock(ctx) != concurrency.ErrLocked, nil)
}

// Starts large transactions, and returns what waits for them.
func flood(ctx context.Context, client *clientv3.Client, count int) func() error {
	puts := make([]clientv3.Op, 100)
	for i := range puts {
		puts[i] = clientv3.OpPut(fmt.Sprint("row-", i), "value")
	}
	failures := make([]error, count)
	var all sync.WaitGroup
	for i := range failures {
		all.Go(func() { _, failures[i] = client.Txn(ctx).Then(puts...).Commit() })
	}
	return func() error {
		all.Wait()
		return errors.Join(failures...)
	}
}

// The batch has its own connection, so that the repeated release does not wait behind it too.
func (c *etcdLock) abandon(args []string) error {
	client, err := newEtcd(c.Endpoints()[0])
	if err != nil {
		return err
	}
	// The deadline bounds the load on a slow machine.
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	wait := flood(ctx, client, 250)
	batches.Store(args[0], func() {
		wait()
		cancel()
		client.Close()
	})
	time.Sleep(limit / 2)
	return limited(ctx, func(ctx context.Context) error { return errorFrom(client.Delete(ctx, c.key())) })
}

func (c *etcdLock) settle(args []string) error {
	if wait, ok := batches.LoadAndDelete(args[0]); ok {
		wait.(func())()
	}
	return nil
}
