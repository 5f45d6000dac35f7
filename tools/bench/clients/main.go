// The load generator of the headline benchmark: third-party clients, each with its own connection
// and one operation in flight.
//
//	clients WORKLOAD CLIENTS ADDRESS...
//
// It connects and prints one line. Each input line "SETTLE_MS MEASURE_MS" then runs one turn and
// prints the result as JSON. The first failed operation ends the program.
//
// In place of a workload, the first argument may name one of the helpers.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"
)

type result struct {
	PerSecond float64 `json:"perSecond"`
	P50Ms     float64 `json:"p50Ms"`
	P99Ms     float64 `json:"p99Ms"`
	// Includes the operations that ended before or after the measured interval.
	Operations int `json:"operations"`
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func turn(operations []func(), settle, measure time.Duration) result {
	from := time.Now().Add(settle)
	until := from.Add(measure)
	stalled := time.AfterFunc(settle+measure+time.Minute, func() { log.Fatal("no reply for 60 s") })
	defer stalled.Stop()
	var clients sync.WaitGroup
	var mutex sync.Mutex
	var latencies []time.Duration
	total := 0
	for _, operation := range operations {
		clients.Go(func() {
			var measured []time.Duration
			count := 0
			for start := time.Now(); start.Before(until); count++ {
				operation()
				end := time.Now()
				if end.After(from) && end.Before(until) {
					measured = append(measured, end.Sub(start))
				}
				start = end
			}
			mutex.Lock()
			defer mutex.Unlock()
			latencies = append(latencies, measured...)
			total += count
		})
	}
	clients.Wait()
	slices.Sort(latencies)
	percentileMs := func(percent int) float64 {
		if len(latencies) == 0 {
			return measure.Seconds() * 1000
		}
		return latencies[len(latencies)*percent/100].Seconds() * 1000
	}
	return result{float64(len(latencies)) / measure.Seconds(), percentileMs(50), percentileMs(99), total}
}

// Each takes three or more arguments.
var helpers = map[string]func(args []string){"fill": fill, "await": await, "paced": paced}

func main() {
	log.SetFlags(0)
	if len(os.Args) >= 5 && helpers[os.Args[1]] != nil {
		log.SetPrefix(os.Args[1] + ": ")
		helpers[os.Args[1]](os.Args[2:])
		return
	}
	if len(os.Args) < 4 || workloads[os.Args[1]] == nil {
		log.Fatal("usage: clients WORKLOAD CLIENTS ADDRESS...")
	}
	log.SetPrefix(os.Args[1] + ": ")
	operations := make([]func(), must(strconv.Atoi(os.Args[2])))
	addresses := os.Args[3:]
	run := fmt.Sprintf("bench-%d", os.Getpid())
	for id := range operations {
		own := fmt.Sprintf("%s-%d", run, id)
		operations[id] = workloads[os.Args[1]](client{addresses[id%len(addresses)], run, own})
	}
	fmt.Println("{}")
	for {
		var settle, measure time.Duration
		if _, err := fmt.Scan(&settle, &measure); err != nil {
			break
		}
		measured := turn(operations, settle*time.Millisecond, measure*time.Millisecond)
		check(json.NewEncoder(os.Stdout).Encode(measured))
	}
	var closing sync.WaitGroup
	for _, end := range sessions {
		closing.Go(end)
	}
	closing.Wait()
}
