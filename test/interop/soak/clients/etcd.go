package main

import (
	"context"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
	"google.golang.org/grpc/connectivity"
)

func etcdClient(member int) *clientv3.Client {
	endpoints := []string{"https://" + settings.Etcd[member]}
	return must(clientv3.New(clientv3.Config{Endpoints: endpoints, TLS: security, Logger: zap.NewNop()}))
}

func etcdSession(member int) *concurrency.Session {
	session := must(concurrency.NewSession(etcdClient(member)))
	go func() {
		<-session.Done()
		say("noticed", "an etcd session has ended")
	}()
	go func() {
		for connection := session.Client().ActiveConnection(); ; {
			state := connection.GetState()
			if connection.WaitForStateChange(ctx, state); state == connectivity.Ready {
				say("error", "etcd: disconnected")
			}
		}
	}()
	return session
}

var etcdProtocol = protocol{
	name: "etcd", workers: 60, batch: 1,
	locker: func(member int) func(string) error {
		session := etcdSession(member)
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
		client := etcdClient(member)
		defer client.Close()
		_, err := client.Get(ctx, "config/a")
		return err
	},
	quiet: func(q quiet) func() {
		session := etcdSession(0)
		holder := concurrency.NewMutex(session, "leader")
		check(holder.Lock(ctx))
		go func() { q.standby <- concurrency.NewMutex(etcdSession(1), "leader").Lock(ctx) }()
		events := etcdSession(2).Client().Watch(clientv3.WithRequireLeader(ctx), "config/", clientv3.WithPrefix())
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
