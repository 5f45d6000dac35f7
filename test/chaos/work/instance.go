// Like instance.mjs.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"strings"
	"time"

	"lockstep.invalid/lockstep"
)

func step(resource string, hold *lockstep.Hold, due int64, kind string) error {
	reply, err := http.Get(fmt.Sprintf("%s/%s/%d/%d/%s", os.Args[2], resource, hold.Token(), due, kind))
	if err != nil {
		return err
	}
	if reply.Body.Close(); reply.StatusCode != http.StatusOK {
		return errors.New("the step was refused")
	}
	return hold.Err()
}

func report(_ context.Context, hold *lockstep.Hold, run lockstep.Run) error {
	if err := step("report", hold, run.Due.UnixMilli(), "begin"); err != nil {
		return err
	}
	return step("report", hold, run.Due.UnixMilli(), "done")
}

func consume(_ context.Context, hold *lockstep.Hold, partition int) (err error) {
	for err == nil {
		select {
		case <-hold.Stopping():
			return nil
		default:
			err = step(fmt.Sprint("orders-", partition), hold, 0, "batch")
		}
	}
	return err
}

func main() {
	client, err := lockstep.New(lockstep.Options{Endpoints: strings.Split(os.Args[1], ",")})
	if err != nil {
		log.Fatal(err)
	}
	ctx, ttl := context.Background(), lockstep.WithTTL(3*time.Second)
	go func() { log.Fatal(client.Share(ctx, "orders", lockstep.Group{Partitions: 9}, consume, ttl)) }()
	job := lockstep.Job{Every: 2 * time.Second, Missed: lockstep.MissedAll, Backoff: 10 * time.Millisecond}
	log.Fatal(client.Schedule(ctx, "report", job, report, ttl))
}
