package main

import (
	"os"

	"github.com/hashicorp/consul/api"
)

func init() {
	client := must(api.NewClient(&api.Config{Address: os.Getenv("CONSUL")}))
	recipes["consul/Lock"] = func(name string) (hold, error) {
		lock := must(client.LockKey(name))
		_, err := lock.Lock(nil)
		return hold{release: lock.Unlock}, err
	}
	recipes["consul/Semaphore"] = func(name string) (hold, error) {
		semaphore := must(client.SemaphorePrefix(name, 2))
		_, err := semaphore.Acquire(nil)
		return hold{release: semaphore.Release}, err
	}
}
