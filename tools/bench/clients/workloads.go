package main

import (
	"context"
	"io"
	"log"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/redis/go-redis/v9"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
)

type client struct {
	// An etcd client may get several, joined by commas.
	address string
	// A name that all clients of this process share, and one that only this client uses.
	shared, own string
}

var (
	ctx = context.Background()
	acl = zk.WorldACL(zk.PermAll)
	// Each function ends one session, so that it does not expire during a later measurement.
	sessions []func()
	release  = redis.NewScript(
		`if redis.call("get", KEYS[1]) == ARGV[1] then return redis.call("del", KEYS[1]) else return 0 end`)
)

func (c client) etcd() *clientv3.Client {
	config := clientv3.Config{Endpoints: strings.Split(c.address, ","), Logger: zap.NewNop()}
	return must(clientv3.New(config))
}

func (c client) zookeeper() *zk.Conn {
	connection, _, err := zk.Connect([]string{c.address}, 30*time.Second, zk.WithLogger(log.New(io.Discard, "", 0)))
	check(err)
	sessions = append(sessions, connection.Close)
	return connection
}

func (c client) redis() *redis.Client {
	return redis.NewClient(&redis.Options{
		Addr: c.address, PoolSize: 1, Protocol: 2, DisableIdentity: true, MaxRetries: -1, ReadTimeout: time.Minute,
	})
}

func expect(holds bool, problem string) {
	if !holds {
		log.Fatal(problem)
	}
}

func (c client) etcdMutex(name string) func() {
	session := must(concurrency.NewSession(c.etcd()))
	sessions = append(sessions, func() { check(session.Close()) })
	mutex := concurrency.NewMutex(session, name)
	return func() {
		check(mutex.Lock(ctx))
		check(mutex.Unlock(ctx))
	}
}

// Clients are spread over three members in turn, so each member gets a third of these sessions.
const pooledSessions = 30

var (
	pool   []*zk.Conn
	pooled int
)

// The first clients open a session each. Later ones share those, as the threads of a program do.
func (c client) pooledZookeeper() *zk.Conn {
	if len(pool) < pooledSessions {
		pool = append(pool, c.zookeeper())
	}
	pooled++
	return pool[(pooled-1)%pooledSessions]
}

func zookeeperLock(connection *zk.Conn, name string) func() {
	if _, err := connection.Create("/"+name, nil, 0, acl); err != zk.ErrNodeExists {
		check(err)
	}
	lock := zk.NewLock(connection, "/"+name, acl)
	return func() {
		check(lock.Lock())
		check(lock.Unlock())
	}
}

// Each workload connects one client and returns its operation.
var workloads = map[string]func(client) func(){
	"etcd-mutex":            func(c client) func() { return c.etcdMutex(c.shared) },
	"etcd-own-mutex":        func(c client) func() { return c.etcdMutex(c.own) },
	"zookeeper-lock":        func(c client) func() { return zookeeperLock(c.zookeeper(), c.shared) },
	"zookeeper-pooled-lock": func(c client) func() { return zookeeperLock(c.pooledZookeeper(), c.shared) },
	"zookeeper-own-lock":    func(c client) func() { return zookeeperLock(c.zookeeper(), c.own) },
	"redis-lock": func(c client) func() {
		connection, keys := c.redis(), []string{c.own}
		return func() {
			check(connection.Do(ctx, "SET", c.own, c.own, "NX", "PX", 30000).Err())
			expect(must(release.Run(ctx, connection, keys, c.own).Int()) == 1, "the lock was lost")
		}
	},
}
