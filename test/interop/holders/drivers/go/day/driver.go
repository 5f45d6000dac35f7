// The driver of the ordinary day's Go programs. ../../../day/drivers.ts describes the protocol.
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

type program struct{ id, library, recipe, address, name string }

type step func() error

var (
	libraries = map[string]func(program) (step, error){}
	steps     sync.Map
)

func (p program) report(kind, text string) { fmt.Println(p.id, "saw", kind, text) }

func work() { time.Sleep(50 * time.Millisecond) }

func run(id, call string, args []string) error {
	if call == "open" {
		opened, err := libraries[args[0]](program{id, args[0], args[1], args[2], args[3]})
		steps.Store(id, opened)
		return err
	}
	stored, _ := steps.Load(id)
	return stored.(step)()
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
