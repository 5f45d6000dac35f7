package main

import (
	"fmt"
	"io"
	"log"
	"os"

	"github.com/hashicorp/consul/api"
)

// Holds a Lock and a slot of a Semaphore until stdin ends. Each has a client with default options.
func hold() {
	config := func() *api.Config { return &api.Config{Address: os.Args[1]} }
	lock := must(must(api.NewClient(config())).LockKey("held/go-lock"))
	lockLost := must(lock.Lock(nil))
	slot := must(must(api.NewClient(config())).SemaphorePrefix("held/go-slots", 1))
	slotLost := must(slot.Acquire(nil))
	fmt.Println("held")
	ended := make(chan []byte)
	go func() { ended <- must(io.ReadAll(os.Stdin)) }()
	select {
	case <-lockLost:
		log.Panic("the lock was lost")
	case <-slotLost:
		log.Panic("the slot was lost")
	case <-ended:
	}
	check(lock.Unlock())
	check(slot.Release())
}
