// Redis locks that are tried once, for a given time. ../../redis/lock-client.ts describes the calls.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
	"github.com/redis/rueidis/rueidislock"
	redislock "lockstep.invalid/redislock-0.9"
)

func init() {
	for library, open := range map[string]func(address string) calls{
		"go-redis": viaClient, "redsync": viaRedsync, "redislock": viaRedislock, "rueidislock": viaRueidis,
	} {
		recipes["leases "+library] = func(args []string) (calls, error) { return open(args[0]), nil }
	}
}

// Reads `[MODE/]HOST:PORT,…`.
func parse(addresses string) (mode string, nodes []string) {
	slash := strings.Index(addresses, "/")
	return addresses[:max(0, slash)], strings.Split(addresses[slash+1:], ",")
}

func newRedis(addresses string) redis.UniversalClient {
	mode, nodes := parse(addresses)
	if mode == "cluster" {
		return redis.NewClusterClient(&redis.ClusterOptions{Addrs: nodes})
	}
	if mode != "" {
		return redis.NewFailoverClient(&redis.FailoverOptions{
			MasterName: "mymaster", SentinelAddrs: nodes, ReplicaOnly: mode == "replica",
		})
	}
	options := &redis.Options{Addr: addresses}
	if os.Getenv("NO_READ_TIMEOUT") != "" {
		options.ReadTimeout = -1
	}
	return redis.NewClient(options)
}

func done(isDone bool, err error) error {
	if err == nil && !isDone {
		return errNo
	}
	return err
}

// A library's refusal is no failure.
func unless(refusal, err error) error {
	var taken *redsync.ErrTaken
	if errors.Is(err, refusal) || errors.As(err, &taken) {
		return errNo
	}
	return err
}

// A refused attempt does not replace the lock that is kept under its name.
func keep[T any](locks map[string]T, name string, lock T, err error) error {
	if err != errNo {
		locks[name] = lock
	}
	return err
}

// The recipe of Redis' documentation: SET NX PX, and scripts that look at the owner first.
func viaClient(address string) calls {
	client, owner := newRedis(address), fmt.Sprint("go-redis:", os.Getpid())
	ifOwner := func(call, name, ms string) error {
		script := redis.NewScript("if redis.call('get', KEYS[1]) ~= ARGV[1] then return 0 end return " + call)
		count, err := script.Run(ctx, client, []string{name}, owner, ms).Int()
		return done(count == 1, err)
	}
	return calls{
		"acquire": func(args []string) error { return done(client.SetNX(ctx, args[0], owner, duration(args[1])).Result()) },
		"extend":  func(args []string) error { return ifOwner("redis.call('pexpire', KEYS[1], ARGV[2])", args[0], args[1]) },
		"release": func(args []string) error { return ifOwner("redis.call('del', KEYS[1])", args[0], "0") },
		"read":    func(args []string) error { return client.Exists(ctx, args[0]).Err() },
		"close":   plain(client.Close),
		"produce": func(args []string) error {
			queue, payload := args[0], strings.Repeat("x", must(strconv.Atoi(args[2])))
			pipeline := client.Pipeline()
			for n := range must(strconv.Atoi(args[1])) {
				pipeline.Set(ctx, fmt.Sprintf("%s:%d", queue, n), payload, 0)
				pipeline.RPush(ctx, queue, n)
			}
			return errorFrom(pipeline.Exec(ctx))
		},
	}
}

func init() {
	addWorker("leases rueidis", func(w worker) (calls, error) {
		mode, nodes := parse(w.addresses)
		options := rueidis.ClientOption{InitAddress: nodes}
		if mode != "cluster" {
			options.Sentinel.MasterSet = "mymaster"
		}
		if mode == "replica" {
			options.SendToReplicas = func(command rueidis.Completed) bool { return command.IsReadOnly() }
		}
		client, err := rueidis.NewClient(options)
		if err != nil {
			return calls{"close": plain(func() error { return err })}, err
		}
		return calls{
			"acquire": func(args []string) error {
				return client.Do(ctx, client.B().Set().Key(args[0]).Value(w.id).Nx().Px(duration(args[1])).Build()).Error()
			},
			"read":  func(args []string) error { return client.Do(ctx, client.B().Exists().Key(args[0]).Build()).Error() },
			"close": plain(func() error { client.Close(); return nil }),
		}, nil
	})
}

func viaRedsync(address string) calls {
	pool, locks := redsync.New(goredis.NewPool(newRedis(address))), map[string]*redsync.Mutex{}
	return calls{
		"acquire": func(args []string) error {
			mutex := pool.NewMutex(args[0], redsync.WithExpiry(duration(args[1])), redsync.WithTries(1))
			return keep(locks, args[0], mutex, unless(redsync.ErrFailed, mutex.Lock()))
		},
		// The lifetime is the mutex's own, so that extending it takes another of the same value.
		"extend": func(args []string) error {
			mutex := pool.NewMutex(args[0], redsync.WithExpiry(duration(args[1])), redsync.WithValue(locks[args[0]].Value()))
			return unless(redsync.ErrExtendFailed, done(mutex.Extend()))
		},
		"release": func(args []string) error { return unless(redsync.ErrLockAlreadyExpired, done(locks[args[0]].Unlock())) },
	}
}

func viaRedislock(address string) calls {
	client, locks := redislock.New(newRedis(address)), map[string]*redislock.Lock{}
	return calls{
		"acquire": func(args []string) error {
			lock, err := client.Obtain(ctx, args[0], duration(args[1]), nil)
			return keep(locks, args[0], lock, unless(redislock.ErrNotObtained, err))
		},
		"extend": func(args []string) error {
			return unless(redislock.ErrNotObtained, locks[args[0]].Refresh(ctx, duration(args[1]), nil))
		},
		"release": func(args []string) error { return unless(redislock.ErrLockNotHeld, locks[args[0]].Release(ctx)) },
	}
}

// Extends by itself until it is released or its process ends.
func viaRueidis(address string) calls {
	type grant struct {
		context.Context
		cancel context.CancelFunc
	}
	locks := map[string]grant{}
	check := func(args []string) error {
		return done(locks[args[0]].Context != nil && locks[args[0]].Err() == nil, nil)
	}
	return calls{
		"acquire": func(args []string) error {
			locker, err := rueidislock.NewLocker(rueidislock.LockerOption{
				ClientOption: rueidis.ClientOption{InitAddress: []string{address}},
				KeyMajority:  1, KeyValidity: duration(args[1]), NoLoopTracking: true,
				// The most an attempt may take; 20 ms by default, which is short on a busy machine.
				TryNextAfter: 5 * time.Second,
			})
			if err != nil {
				return err
			}
			granted, cancel, err := locker.TryWithContext(ctx, args[0])
			return keep(locks, args[0], grant{granted, cancel}, unless(rueidislock.ErrNotLocked, err))
		},
		"extend": check,
		"release": func(args []string) error {
			err := check(args)
			if err == nil {
				locks[args[0]].cancel()
			}
			return err
		},
	}
}
