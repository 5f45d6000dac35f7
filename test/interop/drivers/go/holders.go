// The Go contenders of the holders check.
package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
)

type etcdContender struct {
	session *concurrency.Session
	mutex   *concurrency.Mutex
}

// By lock name: a function that waits for the transactions of `abandon`.
var batches sync.Map

var limit = duration(os.Getenv("LIMIT_MS"))

func newEtcd(addresses string) (*clientv3.Client, error) {
	return clientv3.New(clientv3.Config{Endpoints: strings.Split(addresses, ","), Logger: zap.NewNop()})
}

func init() {
	recipes["holders clientv3"] = func(args []string) (calls, error) {
		client, err := newEtcd(args[0])
		if err != nil {
			return nil, err
		}
		session, err := concurrency.NewSession(client, concurrency.WithTTL(int(leaseTime.Seconds())))
		c := &etcdContender{session: session}
		return calls{"acquire": c.acquire, "release": c.release, "abandon": c.abandon, "settle": c.settle}, err
	}
}

func limited(call func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return call(ctx)
}

func (c *etcdContender) acquire(args []string) error {
	c.mutex = concurrency.NewMutex(c.session, args[0])
	return limited(c.mutex.Lock)
}

// The batch has its own connection, so that the repeated release does not wait behind it too.
func (c *etcdContender) abandon(args []string) error {
	client, err := newEtcd(c.session.Client().Endpoints()[0])
	if err != nil {
		return err
	}
	puts := make([]clientv3.Op, 100)
	for i := range puts {
		puts[i] = clientv3.OpPut(fmt.Sprint("row-", i), args[0])
	}
	// The deadline bounds the load on a slow machine.
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	var batch sync.WaitGroup
	for range 250 {
		batch.Go(func() { client.Txn(ctx).Then(puts...).Commit() })
	}
	batches.Store(args[0], func() {
		batch.Wait()
		cancel()
		client.Close()
	})
	time.Sleep(limit / 2)
	return limited(func(ctx context.Context) error {
		_, err := client.Delete(ctx, c.mutex.Key())
		return err
	})
}

func (c *etcdContender) settle(args []string) error {
	if wait, ok := batches.LoadAndDelete(args[0]); ok {
		wait.(func())()
	}
	return nil
}

func (c *etcdContender) release([]string) error {
	return limited(c.mutex.Unlock)
}
