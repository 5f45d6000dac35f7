package main

import (
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
)

func etcdClient(endpoints []string) *clientv3.Client {
	var connected sync.Map
	dialer := grpc.WithContextDialer(func(_ context.Context, address string) (net.Conn, error) {
		if _, isAgain := connected.Swap(address, true); isAgain {
			say("error", "etcd: disconnected from ", address)
		}
		return net.Dial("tcp", address)
	})
	// By default, a client may return to a restarted member only after the next one has stopped.
	pauses := backoff.Config{BaseDelay: time.Second, Multiplier: 1, MaxDelay: time.Second}
	promptly := grpc.WithConnectParams(grpc.ConnectParams{Backoff: pauses, MinConnectTimeout: patience})
	return must(clientv3.New(clientv3.Config{
		Endpoints: endpoints, TLS: security, Logger: zap.NewNop(), DialOptions: []grpc.DialOption{dialer, promptly},
	}))
}

func etcdSession() *concurrency.Session {
	session := must(concurrency.NewSession(etcdClient(settings.Etcd)))
	go func() {
		<-session.Done()
		say("noticed", "an etcd session has ended")
	}()
	return session
}

var etcdProtocol = protocol{
	name: "etcd", workers: 60, batch: 1,
	locker: func(member int) func(string) error {
		// Requests go to one member, in fewer packets. Renewals go to all, and outlast its restart.
		lease := concurrency.WithLease(etcdSession().Lease())
		session := must(concurrency.NewSession(etcdClient(settings.Etcd[member:member+1]), lease))
		return func(name string) error {
			ctx, cancel := context.WithTimeout(ctx, patience)
			defer cancel()
			lock := concurrency.NewMutex(session, name)
			if err := lock.Lock(ctx); err != nil {
				return err
			}
			return lock.Unlock(ctx)
		}
	},
	visit: func(member int) error {
		ctx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		client := etcdClient(settings.Etcd[member : member+1])
		defer client.Close()
		_, err := client.Get(ctx, "config/a")
		return err
	},
	quiet: func(q quiet) func() {
		session := etcdSession()
		holder := concurrency.NewMutex(session, "leader")
		check(holder.Lock(ctx))
		go func() { q.standby <- concurrency.NewMutex(etcdSession(), "leader").Lock(ctx) }()
		events := etcdSession().Client().Watch(clientv3.WithRequireLeader(ctx), "config/", clientv3.WithPrefix())
		go func() {
			if response := <-events; len(response.Events) == 1 {
				q.watcher <- nil
			} else {
				q.watcher <- fmt.Errorf("the watch ended: %v", response.Err())
			}
		}()
		return func() {
			must(session.Client().Put(ctx, "config/a", "end"))
			check(holder.Unlock(ctx))
		}
	},
}
