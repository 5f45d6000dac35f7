package main

import (
	"context"
	"fmt"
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

func init() {
	libraries["holders-etcd"] = func(addresses []string) (contender, error) {
		client, err := clientv3.New(clientv3.Config{Endpoints: addresses, Logger: zap.NewNop()})
		if err != nil {
			return nil, err
		}
		session, err := concurrency.NewSession(client, concurrency.WithTTL(int(lease.Seconds())))
		return &etcdContender{session: session}, err
	}
}

func limited(call func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	return call(ctx)
}

func (c *etcdContender) acquire(name string) error {
	c.mutex = concurrency.NewMutex(c.session, name)
	return limited(c.mutex.Lock)
}

// The batch has its own connection, so that the repeated release does not wait behind it too.
func (c *etcdContender) abandon(name string) error {
	client, err := clientv3.New(clientv3.Config{Endpoints: c.session.Client().Endpoints()[:1], Logger: zap.NewNop()})
	if err != nil {
		return err
	}
	puts := make([]clientv3.Op, 100)
	for i := range puts {
		puts[i] = clientv3.OpPut(fmt.Sprint("row-", i), name)
	}
	// The deadline bounds the load on a slow machine.
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	var batch sync.WaitGroup
	for range 250 {
		batch.Go(func() { client.Txn(ctx).Then(puts...).Commit() })
	}
	batches.Store(name, func() {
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

func (c *etcdContender) settle(name string) error {
	if wait, ok := batches.LoadAndDelete(name); ok {
		wait.(func())()
	}
	return nil
}

func (c *etcdContender) release(string) error {
	return limited(c.mutex.Unlock)
}
