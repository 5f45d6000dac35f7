package main

import (
	"context"
	"net"
	"strings"

	"github.com/hashicorp/consul/api"
)

func init() {
	libraries["consul-api"] = func(p program) (step, error) {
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
	}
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
	work()
	select {
	case <-lost:
		p.report("lost-hold", "the lock's channel is closed")
	default:
	}
	return lock.Unlock()
}
