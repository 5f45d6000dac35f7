package main

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
	"google.golang.org/grpc/connectivity"
)

var ctx = context.Background()

func init() {
	libraries["clientv3"] = func(p program) (step, error) {
		client, err := clientv3.New(clientv3.Config{Endpoints: []string{p.address}, Logger: zap.NewNop()})
		if err != nil {
			return nil, err
		}
		go reportDisconnects(p, client)
		if p.recipe == "Mutex" {
			return mutex(p, client), nil
		}
		return func() error {
			_, err := client.Put(ctx, p.name, p.id)
			return err
		}, nil
	}
}

func reportDisconnects(p program, client *clientv3.Client) {
	for connection := client.ActiveConnection(); ; {
		state := connection.GetState()
		connection.WaitForStateChange(ctx, state)
		if state == connectivity.Ready {
			p.report("disconnect", connection.GetState().String())
		}
	}
}

func mutex(p program, client *clientv3.Client) step {
	var session *concurrency.Session
	return func() (err error) {
		if session != nil && session.Ctx().Err() != nil {
			p.report("lost-hold", "the session has ended")
			session = nil
		}
		if session == nil {
			if session, err = concurrency.NewSession(client); err != nil {
				return err
			}
		}
		lock := concurrency.NewMutex(session, p.name)
		if err := lock.Lock(ctx); err != nil {
			return err
		}
		work()
		return lock.Unlock(ctx)
	}
}
