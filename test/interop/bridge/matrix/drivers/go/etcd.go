package main

import (
	"context"
	"os"
	"strings"
	"sync"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	recipe "go.etcd.io/etcd/client/v3/experimental/recipes"
	"go.uber.org/zap"
)

var ctx = context.Background()

func init() {
	client := sync.OnceValue(func() *clientv3.Client {
		config := clientv3.Config{Endpoints: []string{os.Getenv("ETCD")}, Logger: zap.NewNop()}
		config.Username, config.Password, _ = strings.Cut(os.Getenv("ETCDCTL_USER"), ":")
		return must(clientv3.New(config))
	})
	// Contenders with one session would share a key.
	session := func() *concurrency.Session {
		return must(concurrency.NewSession(client(), concurrency.WithTTL(int(sessionTime.Seconds()))))
	}
	recipes["clientv3/Mutex"] = func(name string) (hold, error) {
		mutex := concurrency.NewMutex(session(), name)
		return hold{release: func() error { return mutex.Unlock(ctx) }}, mutex.Lock(ctx)
	}
	recipes["clientv3/Election"] = func(name string) (hold, error) {
		election := concurrency.NewElection(session(), name)
		return hold{release: func() error { return election.Resign(ctx) }}, election.Campaign(ctx, "go")
	}
	recipes["clientv3/RWMutex.Lock"] = func(name string) (hold, error) {
		mutex := recipe.NewRWMutex(session(), name)
		return hold{release: mutex.Unlock}, mutex.Lock()
	}
	recipes["clientv3/RWMutex.RLock"] = func(name string) (hold, error) {
		mutex := recipe.NewRWMutex(session(), name)
		return hold{release: mutex.RUnlock}, mutex.RLock()
	}
}
