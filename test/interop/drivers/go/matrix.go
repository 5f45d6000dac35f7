//go:build long

// The Go rows of the lock matrix. Each waits for the lock that its argument names.
package main

import (
	"math"
	"os"
	"strings"
	"sync"

	"github.com/bsm/redislock"
	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/go-zookeeper/zk"
	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
	"github.com/redis/rueidis/rueidislock"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	recipe "go.etcd.io/etcd/client/v3/experimental/recipes"
	"go.uber.org/zap"
)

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
	recipes["matrix clientv3/Mutex"] = func(args []string) (calls, error) {
		mutex := concurrency.NewMutex(session(), args[0])
		return held(func() error { return mutex.Unlock(ctx) }), mutex.Lock(ctx)
	}
	recipes["matrix clientv3/Election"] = func(args []string) (calls, error) {
		election := concurrency.NewElection(session(), args[0])
		return held(func() error { return election.Resign(ctx) }), election.Campaign(ctx, "go")
	}
	recipes["matrix clientv3/RWMutex.Lock"] = func(args []string) (calls, error) {
		mutex := recipe.NewRWMutex(session(), args[0])
		return held(mutex.Unlock), mutex.Lock()
	}
	recipes["matrix clientv3/RWMutex.RLock"] = func(args []string) (calls, error) {
		mutex := recipe.NewRWMutex(session(), args[0])
		return held(mutex.RUnlock), mutex.RLock()
	}
}

func init() {
	connection := sync.OnceValue(func() *zk.Conn {
		conn, _, err := zk.Connect([]string{os.Getenv("ZOOKEEPER")}, sessionTime)
		if digest := os.Getenv("ZOOKEEPER_DIGEST"); err == nil && digest != "" {
			err = conn.AddAuth("digest", []byte(digest))
		}
		return must(conn, err)
	})
	recipes["matrix go-zookeeper"] = func(args []string) (calls, error) {
		lock := zk.NewLock(connection(), "/"+args[0], zk.WorldACL(zk.PermAll))
		return held(lock.Unlock), lock.Lock()
	}
}

func errorOf(call func() (bool, error)) func([]string) error {
	return func([]string) error {
		_, err := call()
		return err
	}
}

func rueidisLock(name string, majority int32) (calls, error) {
	locker := must(rueidislock.NewLocker(rueidislock.LockerOption{
		ClientOption: rueidis.ClientOption{InitAddress: []string{os.Getenv("REDIS")}},
		KeyMajority:  majority,
		KeyValidity:  sessionTime,
		// The longest that an attempt may take. The default of 20 ms is short on a busy machine.
		TryNextAfter: sessionTime,
	}))
	_, cancel, err := locker.WithContext(ctx, name)
	return held(func() error { cancel(); return nil }), err
}

func init() {
	client := sync.OnceValue(func() *redis.Client {
		return redis.NewClient(&redis.Options{Addr: os.Getenv("REDIS"), ReadTimeout: leaseTime})
	})
	recipes["matrix redsync"] = func(args []string) (calls, error) {
		pool := redsync.New(goredis.NewPool(client()))
		mutex := pool.NewMutex(args[0], redsync.WithExpiry(leaseTime), redsync.WithTries(math.MaxInt))
		return calls{"release": errorOf(mutex.Unlock), "renew": errorOf(mutex.Extend)}, mutex.Lock()
	}
	recipes["matrix redislock"] = func(args []string) (calls, error) {
		options := redislock.Options{RetryStrategy: redislock.LinearBackoff(duration(os.Getenv("POLL_MS")))}
		lock, err := redislock.Obtain(ctx, client(), args[0], leaseTime, &options)
		return calls{
			"release": func([]string) error { return lock.Release(ctx) },
			"renew":   func([]string) error { return lock.Refresh(ctx, leaseTime, nil) },
		}, err
	}
	recipes["matrix rueidislock/1"] = func(args []string) (calls, error) { return rueidisLock(args[0], 1) }
	recipes["matrix rueidislock/2"] = func(args []string) (calls, error) { return rueidisLock(args[0], 2) }
}
