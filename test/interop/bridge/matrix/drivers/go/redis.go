package main

import (
	"math"
	"os"

	"github.com/bsm/redislock"
	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
	"github.com/redis/rueidis/rueidislock"
)

func errorOf(call func() (bool, error)) func() error {
	return func() error {
		_, err := call()
		return err
	}
}

func rueidisLock(name string, majority int32) (hold, error) {
	locker := must(rueidislock.NewLocker(rueidislock.LockerOption{
		ClientOption: rueidis.ClientOption{InitAddress: []string{os.Getenv("REDIS")}},
		KeyMajority:  majority,
		KeyValidity:  sessionTime,
		// The longest that an attempt may take. The default of 20 ms is short on a busy machine.
		TryNextAfter: sessionTime,
	}))
	_, cancel, err := locker.WithContext(ctx, name)
	return hold{release: func() error { cancel(); return nil }}, err
}

func init() {
	client := redis.NewClient(&redis.Options{Addr: os.Getenv("REDIS"), ReadTimeout: leaseTime})
	recipes["redsync"] = func(name string) (hold, error) {
		pool := redsync.New(goredis.NewPool(client))
		mutex := pool.NewMutex(name, redsync.WithExpiry(leaseTime), redsync.WithTries(math.MaxInt))
		return hold{errorOf(mutex.Unlock), errorOf(mutex.Extend)}, mutex.Lock()
	}
	recipes["redislock"] = func(name string) (hold, error) {
		options := redislock.Options{RetryStrategy: redislock.LinearBackoff(pollTime)}
		lock, err := redislock.Obtain(ctx, client, name, leaseTime, &options)
		release := func() error { return lock.Release(ctx) }
		return hold{release, func() error { return lock.Refresh(ctx, leaseTime, nil) }}, err
	}
	recipes["rueidislock/1"] = func(name string) (hold, error) { return rueidisLock(name, 1) }
	recipes["rueidislock/2"] = func(name string) (hold, error) { return rueidisLock(name, 2) }
}
