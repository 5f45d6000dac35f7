package main

import (
	"bytes"
	"net"
	"runtime"
	"strconv"
	"strings"
	"time"
)

const (
	chunkBytes = 64 << 10
	// With chunkBytes, this bounds what one direction of a connection holds to 16 MiB.
	chunksInFlight = 256
	dialPatience   = 5 * time.Second
)

type chunk struct {
	bytes []byte
	due   time.Time
}

// Passes connections from each port FROM to its port TO on loopback, and delays each direction by
// half of the round trip. The arguments are ROUND_TRIP_MICROS FROM=TO...
func relay(args []string) {
	// More threads would only add wake-ups, on the cores that the servers need.
	runtime.GOMAXPROCS(1)
	delay := time.Duration(must(strconv.Atoi(args[0]))) * time.Microsecond / 2
	for _, route := range args[1:] {
		from, to, _ := strings.Cut(route, "=")
		listener := must(net.Listen("tcp", "127.0.0.1:"+from))
		go func() {
			for {
				go connectRoute(must(listener.Accept()), "127.0.0.1:"+to, delay)
			}
		}()
	}
	select {}
}

func connectRoute(near net.Conn, address string, delay time.Duration) {
	// A server retries a refused connection, but takes one that is accepted and closed for a failure.
	far, err := dialUntil(time.Now().Add(dialPatience), address)
	if err != nil {
		near.Close()
		return
	}
	go forward(near, far, delay)
	forward(far, near, delay)
}

func dialUntil(deadline time.Time, address string) (net.Conn, error) {
	for ; ; time.Sleep(10 * time.Millisecond) {
		connection, err := net.Dial("tcp", address)
		if err == nil || time.Now().After(deadline) {
			return connection, err
		}
	}
}

// Reading goes on while earlier chunks wait, so the delay adds latency and does not limit the rate.
func forward(from, to net.Conn, delay time.Duration) {
	defer to.Close()
	chunks := make(chan chunk, chunksInFlight)
	go func() {
		defer close(chunks)
		buffer := make([]byte, chunkBytes)
		for {
			length, err := from.Read(buffer)
			if err != nil {
				return
			}
			chunks <- chunk{bytes.Clone(buffer[:length]), time.Now().Add(delay)}
		}
	}()
	timer := newFineTimer()
	defer timer.close()
	for next := range chunks {
		if wait := time.Until(next.due); wait > 0 {
			timer.sleep(wait)
		}
		if _, err := to.Write(next.bytes); err != nil {
			from.Close()
		}
	}
}
