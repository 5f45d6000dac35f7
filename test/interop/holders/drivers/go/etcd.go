package main

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
)

type etcdContender struct {
	session *concurrency.Session
	mutex   *concurrency.Mutex
}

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

func (c *etcdContender) release(string) error {
	return limited(c.mutex.Unlock)
}
