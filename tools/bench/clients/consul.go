package main

import (
	"time"

	"github.com/hashicorp/consul/api"
)

// Returns once a session can be created, which a new cluster allows last of all.
func (c client) consul() (*api.KV, string) {
	connection := must(api.NewClient(&api.Config{Address: c.address, Scheme: "http"}))
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Millisecond) {
		session, _, err := connection.Session().CreateNoChecks(&api.SessionEntry{TTL: "600s"}, nil)
		if err == nil {
			sessions = append(sessions, func() { must(connection.Session().Destroy(session, nil)) })
			return connection.KV(), session
		}
		if time.Now().After(deadline) {
			check(err)
		}
	}
}

func init() {
	workloads["consul-put"] = func(c client) func() {
		kv, _ := c.consul()
		pair := &api.KVPair{Key: c.own, Value: c.value}
		return func() {
			// A put that changes nothing would skip part of the work.
			pair.Flags++
			must(kv.Put(pair, nil))
		}
	}
	workloads["consul-read"] = func(c client) func() {
		kv, _ := c.consul()
		must(kv.Put(&api.KVPair{Key: c.own, Value: c.value}, nil))
		return func() {
			pair, _, err := kv.Get(c.own, &api.QueryOptions{RequireConsistent: true})
			check(err)
			expect(pair != nil && len(pair.Value) == len(c.value), "the key was not read")
		}
	}
	// Not api.Lock: its contenders sleep for 5 s after a lost race, which would be all that shows.
	workloads["consul-lock"] = func(c client) func() {
		kv, session := c.consul()
		pair := &api.KVPair{Key: c.own, Session: session}
		return func() {
			acquired, _, err := kv.Acquire(pair, nil)
			check(err)
			released, _, err := kv.Release(pair, nil)
			check(err)
			expect(acquired && released, "the lock was not acquired and released")
		}
	}
}
