// The Go rows of the lock matrix. ../../driver.ts describes the protocol.
// This file and samuel.go also build alone, against Debian's samuel/go-zookeeper.
package main

import (
	"bufio"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"
)

// A hold has no renew if the library renews by itself.
type hold struct{ release, renew func() error }

var (
	recipes     = map[string]func(name string) (hold, error){}
	holds       sync.Map
	sessionTime = duration("SESSION_MS")
	leaseTime   = duration("LEASE_MS")
	pollTime    = duration("POLL_MS")
)

func duration(variable string) time.Duration {
	ms, _ := strconv.Atoi(os.Getenv(variable))
	return time.Duration(ms) * time.Millisecond
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func run(words []string) error {
	if words[1] == "acquire" {
		held, err := recipes[words[2]](words[3])
		holds.Store(words[0], held)
		return err
	}
	stored, _ := holds.Load(words[0])
	held := stored.(hold)
	if words[1] == "release" {
		return held.release()
	}
	if held.renew == nil {
		return nil
	}
	return held.renew()
}

func answer(words []string) {
	if err := run(words); err != nil {
		fmt.Println(words[0], "error", strings.Join(strings.Fields(err.Error()), " "))
	} else {
		fmt.Println(words[0], "ok")
	}
}

func main() {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		go answer(strings.Fields(lines.Text()))
	}
}
