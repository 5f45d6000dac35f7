// The driver of the Go contenders. ../../libraries.ts describes the protocol.
// It is built once with etcd.go and once with consul.go.
package main

import (
	"bufio"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"
)

type contender interface {
	acquire(name string) error
	release(name string) error
}

type pipeliner interface {
	abandon(name string) error
	settle(name string) error
}

var (
	libraries  = map[string]func(addresses []string) (contender, error){}
	contenders sync.Map
	limit, _   = time.ParseDuration(os.Getenv("LIMIT_MS") + "ms")
	lease, _   = time.ParseDuration(os.Getenv("LEASE_MS") + "ms")
)

func run(id, call string, args []string) error {
	if call == "open" {
		opened, err := libraries[args[0]](strings.Split(args[1], ","))
		contenders.Store(id, opened)
		return err
	}
	stored, _ := contenders.Load(id)
	switch call {
	case "acquire":
		return stored.(contender).acquire(args[0])
	case "abandon":
		return stored.(pipeliner).abandon(args[0])
	case "settle":
		return stored.(pipeliner).settle(args[0])
	}
	return stored.(contender).release(args[0])
}

func main() {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Fields(lines.Text())
		go func() {
			if err := run(words[0], words[1], words[2:]); err != nil {
				fmt.Printf("%s error %q\n", words[0], err)
			} else {
				fmt.Println(words[0], "ok")
			}
		}()
	}
}
