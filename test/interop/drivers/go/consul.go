//go:build long

// Consul's Go library, under faults and in the lock matrix.
package main

import (
	"context"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"

	"github.com/hashicorp/consul/api"
)

// Consul's client knows one address, so the program moves to the next after an error.
type consulContender struct {
	clients []*api.Client
	session string
}

func init() {
	addWorker("consul Session", func(w worker) (calls, error) {
		c := &consulContender{}
		limited := &http.Client{Timeout: limit, Transport: api.DefaultConfig().Transport}
		for _, address := range strings.Split(w.addresses, ",") {
			client, err := api.NewClient(&api.Config{Address: address, HttpClient: limited})
			if err != nil {
				return nil, err
			}
			c.clients = append(c.clients, client)
		}
		// With the default check, the session would end when its node fails.
		var err error
		c.session, _, err = c.clients[0].Session().CreateNoChecks(&api.SessionEntry{TTL: leaseTime.String()}, nil)
		return calls{"acquire": c.acquire, "release": c.release}, err
	})
}

func (c *consulContender) moveAfter(err error) error {
	if err != nil {
		c.clients = append(c.clients[1:], c.clients[0])
	}
	return err
}

func (c *consulContender) acquire(args []string) error {
	options := api.LockOptions{Key: args[0], Session: c.session, LockTryOnce: true, LockWaitTime: limit / 2}
	lock, err := c.clients[0].LockOpts(&options)
	if err != nil {
		return err
	}
	held, err := lock.Lock(nil)
	if err == nil && held == nil {
		return errNo
	}
	return c.moveAfter(err)
}

// This is the request of Lock.Unlock, which cannot be repeated after an error.
func (c *consulContender) release(args []string) error {
	_, _, err := c.clients[0].KV().Release(&api.KVPair{Key: args[0], Session: c.session, Flags: api.LockFlagValue}, nil)
	return c.moveAfter(err)
}

// The client takes one address. It dials several as it would those of one DNS name: in order.
func defaultConsul(w worker) (*api.Client, error) {
	addresses, transport := strings.Split(w.addresses, ","), api.DefaultConfig().Transport
	dial := transport.DialContext
	transport.DialContext = func(ctx context.Context, network, _ string) (connection net.Conn, err error) {
		for _, address := range addresses {
			if connection, err = dial(ctx, network, address); err == nil {
				break
			}
		}
		return connection, err
	}
	return api.NewClient(&api.Config{Address: addresses[0], Transport: transport})
}

func init() {
	addWorker("consul Put", func(w worker) (calls, error) {
		client, err := defaultConsul(w)
		pair := &api.KVPair{Key: w.name, Value: []byte(w.id)}
		return steps(func() error { return errorFrom(client.KV().Put(pair, nil)) }), err
	})
	addWorker("consul Lock", func(w worker) (calls, error) {
		client, err := defaultConsul(w)
		var lock *api.Lock
		var lost <-chan struct{}
		return calls{
			"acquire": func(args []string) (err error) {
				lock = must(client.LockKey(args[0]))
				lost, err = lock.Lock(nil)
				return err
			},
			"release": func([]string) error {
				select {
				case <-lost:
					w.report("lost-hold", "the lock's channel is closed")
				default:
				}
				return lock.Unlock()
			},
		}, err
	})
}

func init() {
	client := sync.OnceValue(func() *api.Client { return must(api.NewClient(&api.Config{Address: os.Getenv("CONSUL")})) })
	recipes["matrix consul/Lock"] = func(args []string) (calls, error) {
		lock := must(client().LockKey(args[0]))
		_, err := lock.Lock(nil)
		return held(lock.Unlock), err
	}
	recipes["matrix consul/Semaphore"] = func(args []string) (calls, error) {
		semaphore := must(client().SemaphorePrefix(args[0], 2))
		_, err := semaphore.Acquire(nil)
		return held(semaphore.Release), err
	}
}
