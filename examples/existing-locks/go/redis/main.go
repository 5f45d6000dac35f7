package main

import (
	"context"
	"math"
	"time"

	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"

	"shop/stock"
)

func main() {
	client := redis.NewClient(&redis.Options{
		ReadTimeout: 2 * time.Second,
		Dialer:      stock.DialAny("PING\r\n", "127.0.0.1:6379", "127.0.0.1:26379", "127.0.0.1:36379")})
	mutex := redsync.New(goredis.NewPool(client)).NewMutex("stock",
		redsync.WithExpiry(10*time.Second), redsync.WithTries(math.MaxInt))
	stock.Check(mutex.Lock())

	token := func() (int64, error) {
		token, err := client.Do(context.Background(), "FENCE", mutex.Name(), mutex.Value()).Int64()
		if err == redis.Nil { // The lock is lost.
			return 0, nil
		}
		return token, err
	}
	err := stock.Sell(stock.Retry(token), func() (bool, error) {
		if held, err := token(); held == 0 {
			return false, err
		}
		return mutex.Extend()
	})
	mutex.Unlock()
	stock.Check(err)
}
