// The Go driver. ../driver.ts describes the protocol.
// Only long runs need the files with the tag `long`, and Consul's library is slow to compile.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"
)

// What one contender can be asked, by name.
type calls map[string]func(args []string) error

var (
	recipes     = map[string]func(args []string) (calls, error){}
	contenders  sync.Map
	errNo       = errors.New("no")
	ctx         = context.Background()
	sessionTime = duration(os.Getenv("SESSION_MS"))
	limit       = duration(os.Getenv("LIMIT_MS"))
	leaseTime   = duration(os.Getenv("LEASE_MS"))
)

func duration(ms string) time.Duration {
	parsed, _ := time.ParseDuration(ms + "ms")
	return parsed
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func plain(call func() error) func([]string) error {
	return func([]string) error { return call() }
}

// A lock that its library renews by itself.
func held(release func() error) calls {
	return calls{"release": plain(release), "renew": func([]string) error { return nil }}
}

// One client under faults. ../libraries.ts describes its calls.
type worker struct{ addresses, name, id string }

func (w worker) report(kind string, text any) { fmt.Println(w.id, "saw", kind, text) }

func addWorker(recipe string, open func(worker) (calls, error)) {
	recipes[recipe] = func(args []string) (calls, error) { return open(worker{args[0], args[1], args[2]}) }
}

func steps(step func() error) calls { return calls{"step": plain(step), "resume": plain(step)} }

func errorFrom[T any](_ T, err error) error { return err }

func run(id, call string, args []string) error {
	if call == "open" {
		opened, err := recipes[args[0]+" "+args[1]](append(args[2:], id))
		contenders.Store(id, opened)
		return err
	}
	stored, isOpen := contenders.Load(id)
	if !isOpen {
		return errors.New("the contender is not open")
	}
	return stored.(calls)[call](args)
}

func answer(words []string) {
	switch err := run(words[0], words[1], words[2:]); err {
	case nil:
		fmt.Println(words[0], "ok")
	case errNo:
		fmt.Println(words[0], "no")
	default:
		fmt.Printf("%s error %q\n", words[0], err)
	}
}

func main() {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		go answer(strings.Fields(lines.Text()))
	}
}
