// Takes turns between our Go client and clientv3's Mutex, and prints both rates for each turn.
// Arguments: PORT CALLERS LOCKS TURNS SECONDS WARM_UP_SECONDS
package main

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"lockstep.invalid/lockstep"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func argument(at int) int { return must(strconv.Atoi(os.Args[at])) }

func rate(cycles []func(), seconds int) float64 {
	var count atomic.Int64
	var callers sync.WaitGroup
	start := time.Now()
	for _, cycle := range cycles {
		callers.Go(func() {
			for time.Since(start) < time.Duration(seconds)*time.Second {
				cycle()
				count.Add(1)
			}
		})
	}
	callers.Wait()
	return float64(count.Load()) / time.Since(start).Seconds()
}

func main() {
	ctx, endpoints := context.Background(), []string{"127.0.0.1:" + os.Args[1]}
	client := must(lockstep.Connect(ctx, lockstep.Options{Endpoints: endpoints, Logger: slog.New(slog.DiscardHandler)}))
	defer client.Close()
	etcd := must(clientv3.New(clientv3.Config{Endpoints: endpoints}))
	var ours, theirs []func()
	for caller := range argument(2) {
		name := fmt.Sprint("bench-", caller%argument(3))
		ours = append(ours, func() {
			must(0, client.WithLock(ctx, name, func(context.Context, *lockstep.Hold) error { return nil }))
		})
		// Mutexes of one session would share a key.
		session := must(concurrency.NewSession(etcd))
		defer session.Close()
		mutex := concurrency.NewMutex(session, name)
		theirs = append(theirs, func() {
			must(0, mutex.Lock(ctx))
			must(0, mutex.Unlock(ctx))
		})
	}
	rate(ours, argument(6))
	rate(theirs, argument(6))
	for range argument(4) {
		fmt.Println(rate(ours, argument(5)), rate(theirs, argument(5)))
	}
}
