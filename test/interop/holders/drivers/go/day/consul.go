package main

import "github.com/hashicorp/consul/api"

func init() {
	libraries["consul-api"] = func(p program) (step, error) {
		client, err := api.NewClient(&api.Config{Address: p.address})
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
