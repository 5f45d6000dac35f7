package main

import (
	"errors"
	"net/http"

	"github.com/hashicorp/consul/api"
)

// Consul's client knows one address, so the program moves to the next after an error.
type consulContender struct {
	clients []*api.Client
	session string
}

func init() {
	libraries["holders-consul"] = func(addresses []string) (contender, error) {
		c := &consulContender{}
		limited := &http.Client{Timeout: limit, Transport: api.DefaultConfig().Transport}
		for _, address := range addresses {
			client, err := api.NewClient(&api.Config{Address: address, HttpClient: limited})
			if err != nil {
				return nil, err
			}
			c.clients = append(c.clients, client)
		}
		// With the default check, the session would end when its node fails.
		var err error
		c.session, _, err = c.clients[0].Session().CreateNoChecks(&api.SessionEntry{TTL: lease.String()}, nil)
		return c, err
	}
}

func (c *consulContender) moveAfter(err error) error {
	if err != nil {
		c.clients = append(c.clients[1:], c.clients[0])
	}
	return err
}

func (c *consulContender) acquire(name string) error {
	options := api.LockOptions{Key: name, Session: c.session, LockTryOnce: true, LockWaitTime: limit / 2}
	lock, err := c.clients[0].LockOpts(&options)
	if err != nil {
		return err
	}
	held, err := lock.Lock(nil)
	if err == nil && held == nil {
		return errors.New("taken")
	}
	return c.moveAfter(err)
}

// This is the request of Lock.Unlock, which cannot be repeated after an error.
func (c *consulContender) release(name string) error {
	_, _, err := c.clients[0].KV().Release(&api.KVPair{Key: name, Session: c.session, Flags: api.LockFlagValue}, nil)
	return c.moveAfter(err)
}
