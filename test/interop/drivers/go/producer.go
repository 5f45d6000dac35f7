// A producer with default settings. ../../redis-producers.test.ts describes the calls.
package main

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"
)

func init() {
	recipes["producer go-redis"] = goRedisProducer
}

func goRedisProducer(args []string) (calls, error) {
	client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:" + args[0]})
	produce := func(args []string) error {
		queue, payload := args[0], strings.Repeat("x", must(strconv.Atoi(args[2])))
		pipeline := client.Pipeline()
		for n := range must(strconv.Atoi(args[1])) {
			pipeline.Set(ctx, fmt.Sprintf("%s:%d", queue, n), payload, 0)
			pipeline.RPush(ctx, queue, n)
		}
		if _, err := pipeline.Exec(ctx); err != nil {
			return errNo
		}
		return nil
	}
	return calls{"produce": produce}, client.Ping(ctx).Err()
}
