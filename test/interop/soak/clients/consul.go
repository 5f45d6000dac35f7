package main

import (
	"errors"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/hashicorp/consul/api"
)

// A timeout of 0 is none.
func consulClient(member int, timeout time.Duration, keepsAlive bool) *api.Client {
	transport := &http.Transport{
		DialTLSContext: anyOf(settings.Consul, member), MaxIdleConnsPerHost: 16, DisableKeepAlives: !keepsAlive,
	}
	client := &http.Client{Transport: transport, Timeout: timeout}
	return must(api.NewClient(&api.Config{Address: settings.Consul[member], Scheme: "https", HttpClient: client}))
}

func consulLock(member int) *api.Lock {
	options := &api.LockOptions{Key: "leader", SessionTTL: patience.String()}
	return must(consulClient(member, 0, true).LockOpts(options))
}

var consulProtocol = protocol{
	name: "consul", workers: 6, batch: 1,
	locker: func(member int) func(string) error {
		client := consulClient(member, patience, true)
		session, _, err := client.Session().Create(&api.SessionEntry{TTL: patience.String()}, nil)
		check(err)
		go func() {
			say("noticed", "a Consul session has ended: ", client.Session().RenewPeriodic(patience.String(), session, nil, nil))
		}()
		return func(name string) error {
			held, _, err := client.KV().Acquire(&api.KVPair{Key: name, Session: session}, nil)
			if !held {
				return errors.Join(errors.New("not acquired"), err)
			}
			_, err = client.KV().Delete(name, nil)
			return err
		}
	},
	visit: func(member int) error {
		_, _, err := consulClient(member, patience, false).KV().Get("config", nil)
		return err
	},
	quiet: func(q quiet) func() {
		holder, kv := consulLock(0), consulClient(2, 0, true).KV()
		lost := must(holder.Lock(nil))
		var isEnding atomic.Bool
		go func() {
			if <-lost; !isEnding.Load() {
				say("noticed", "the Consul holder has lost its lock")
			}
		}()
		go func() {
			_, err := consulLock(1).Lock(nil)
			q.standby <- err
		}()
		must(kv.Put(&api.KVPair{Key: "config"}, nil))
		_, first, err := kv.Get("config", nil)
		check(err)
		go func() {
			for {
				_, meta, err := kv.Get("config", &api.QueryOptions{WaitIndex: first.LastIndex})
				if !failed("consul watcher", err) && meta.LastIndex != first.LastIndex {
					q.watcher <- nil
					return
				}
			}
		}()
		return func() {
			isEnding.Store(true)
			must(kv.Put(&api.KVPair{Key: "config", Value: []byte("end")}, nil))
			check(holder.Unlock())
		}
	},
}
