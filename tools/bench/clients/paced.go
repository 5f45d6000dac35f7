package main

import (
	"encoding/json"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"time"
)

// paced takes and releases etcd Mutexes at random moments, as independent programs do.
//
//	clients paced PER_SECOND CLIENTS ADDRESS...
//
// It connects and prints one line. Each input line "SEED MS" then runs one turn, and prints every
// operation's latency in ms as JSON. The same seed gives the same moments.
func paced(args []string) {
	perSecond := must(strconv.Atoi(args[0]))
	addresses := args[2:]
	idle := make(chan func(), must(strconv.Atoi(args[1])))
	for id := range cap(idle) {
		own := fmt.Sprintf("paced-%d-%d", os.Getpid(), id)
		idle <- client{address: addresses[id%len(addresses)]}.etcdMutex(own)
	}
	fmt.Println("[]")
	for {
		var seed uint64
		var ms int
		if _, err := fmt.Scan(&seed, &ms); err != nil {
			return
		}
		random := rand.New(rand.NewPCG(seed, 0))
		length := time.Duration(ms) * time.Millisecond
		stalled := time.AfterFunc(length+time.Minute, func() { log.Fatal("no reply for 60 s") })
		latencies := make([]float64, perSecond*ms/1000)
		var operations sync.WaitGroup
		for i := range latencies {
			delay := time.Duration(random.Int64N(int64(length)))
			operations.Go(func() {
				time.Sleep(delay)
				operation := <-idle
				start := time.Now()
				operation()
				latencies[i] = time.Since(start).Seconds() * 1000
				idle <- operation
			})
		}
		time.Sleep(length)
		operations.Wait()
		stalled.Stop()
		check(json.NewEncoder(os.Stdout).Encode(latencies))
	}
}
