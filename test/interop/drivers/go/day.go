// The Go programs of the ordinary day.
package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"google.golang.org/grpc/connectivity"
)

type program struct{ id, recipe, address, name string }

type step func() error

func (p program) report(kind, text string) { fmt.Println(p.id, "saw", kind, text) }

func work() { time.Sleep(50 * time.Millisecond) }

// Works under the lock that the copies share.
func (p program) workAsHolder() {
	p.report("holds", "exclusive")
	work()
	p.report("releases", "exclusive")
}

func addPrograms(library string, open func(program) (step, error)) {
	recipes["day "+library] = func(args []string) (calls, error) {
		next, err := open(program{args[0], args[1], args[2], args[3]})
		return calls{"step": plain(next), "resume": plain(next)}, err
	}
}

func init() {
	addPrograms("clientv3", func(p program) (step, error) {
		client, err := newEtcd(p.address)
		if err != nil {
			return nil, err
		}
		go reportDisconnects(p, client)
		switch p.recipe {
		case "Mutex":
			return mutex(p, client, p.name, func(unlock func(context.Context) error) error {
				p.workAsHolder()
				return unlock(ctx)
			}), nil
		case "busy-lock":
			return mutex(p, client, p.name+p.id, holdFor(300, 700, 50)), nil
		case "batch":
			return mutex(p, client, p.name+p.id, batch(p, client)), nil
		}
		return func() error {
			_, err := client.Put(ctx, p.name, p.id)
			return err
		}, nil
	})
}

func reportDisconnects(p program, client *clientv3.Client) {
	for connection := client.ActiveConnection(); ; {
		state := connection.GetState()
		connection.WaitForStateChange(ctx, state)
		if state == connectivity.Ready {
			p.report("disconnect", connection.GetState().String())
		}
	}
}

// What a program does with a lock that it has taken. It ends by calling unlock.
type hold func(unlock func(context.Context) error) error

// Takes the lengths in turn.
func holdFor(ms ...time.Duration) hold {
	return func(unlock func(context.Context) error) error {
		time.Sleep(ms[0] * time.Millisecond)
		ms = append(ms[1:], ms[0])
		return unlock(ctx)
	}
}

// The release waits behind large transactions. All have a deadline that they should never reach.
func batch(p program, client *clientv3.Client) hold {
	puts := make([]clientv3.Op, 100)
	for i := range puts {
		puts[i] = clientv3.OpPut(fmt.Sprint("row-", i), p.id)
	}
	return func(unlock func(context.Context) error) error {
		limited, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		results := make(chan error, 20)
		for range cap(results) {
			go func() {
				_, err := client.Txn(limited).Then(puts...).Commit()
				results <- err
			}()
		}
		work()
		err := unlock(limited)
		for range cap(results) {
			err = errors.Join(err, <-results)
		}
		return err
	}
}

// After a failed call, a rival tries a lock that no other copy uses.
func checkFree(p program, client *clientv3.Client, name string) {
	time.Sleep(time.Second)
	session, err := concurrency.NewSession(client)
	if err != nil {
		return
	}
	defer session.Close()
	if concurrency.NewMutex(session, name).TryLock(ctx) == concurrency.ErrLocked {
		p.report("left-taken", "a rival's TryLock fails")
	}
}

func mutex(p program, client *clientv3.Client, name string, use hold) step {
	var session *concurrency.Session
	return func() (err error) {
		if session != nil && session.Ctx().Err() != nil {
			p.report("lost-hold", "the session has ended")
			session = nil
		}
		if session == nil {
			if session, err = concurrency.NewSession(client); err != nil {
				return err
			}
		}
		lock := concurrency.NewMutex(session, name)
		if err = lock.Lock(ctx); err == nil {
			err = use(lock.Unlock)
		}
		if err != nil && name != p.name {
			checkFree(p, client, name)
		}
		return err
	}
}
