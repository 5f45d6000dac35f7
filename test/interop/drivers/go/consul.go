//go:build long

// Consul's Go library, in the holders check, the ordinary day and the lock matrix.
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
	recipes["holders consul-api"] = func(args []string) (calls, error) {
		c := &consulContender{}
		limited := &http.Client{Timeout: limit, Transport: api.DefaultConfig().Transport}
		for _, address := range strings.Split(args[0], ",") {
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
	}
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

func init() {
	addPrograms("consul-api", func(p program) (step, error) {
		// The client takes one address. It dials several as it would those of one DNS name: in order.
		addresses, transport := strings.Split(p.address, ","), api.DefaultConfig().Transport
		dial := transport.DialContext
		transport.DialContext = func(ctx context.Context, network, _ string) (connection net.Conn, err error) {
			for _, address := range addresses {
				if connection, err = dial(ctx, network, address); err == nil {
					break
				}
			}
			return connection, err
		}
		client, err := api.NewClient(&api.Config{Address: addresses[0], Transport: transport})
		if p.recipe == "Lock" {
			return func() error { return lockOnce(p, client) }, err
		}
		return func() error {
			_, err := client.KV().Put(&api.KVPair{Key: p.name, Value: []byte(p.id)}, nil)
			return err
		}, err
	})
}

func lockOnce(p program, client *api.Client) error {
	lock, err := client.LockKey(p.name)
	if err != nil {
		return err
	}
	lost, err := lock.Lock(nil)
	if err != nil {
		return err
	}
	p.workAsHolder()
	select {
	case <-lost:
		p.report("lost-hold", "the lock's channel is closed")
	default:
	}
	return lock.Unlock()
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
