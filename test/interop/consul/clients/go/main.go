// Consul's Go client with its default options: workers that count under a Lock, workers that share
// a Semaphore, and one of each that is held throughout. Prints "half" after half of the rounds and
// "ok" at the end; the test kills the leader in between. No request is repeated.
//
//	consul-api HOST:PORT ROUNDS
//	consul-api HOST:PORT hold
package main

import (
	"fmt"
	"log"
	"net/http"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/consul/api"
)

const workers, slots = 3, 2

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func expect(condition bool, what string) {
	if !condition {
		log.Panic(what)
	}
}

// Remembers the fencing token of this client's last successful acquire.
type tokenRecorder struct{ token atomic.Uint64 }

func (r *tokenRecorder) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := http.DefaultTransport.RoundTrip(request)
	if err == nil && request.URL.Query().Has("acquire") {
		if token, err := strconv.ParseUint(response.Header.Get("X-Lockstep-Token"), 10, 64); err == nil {
			r.token.Store(token)
		}
	}
	return response, err
}

func connect() (*api.Client, *tokenRecorder) {
	recorder := &tokenRecorder{}
	config := api.Config{Address: os.Args[1], HttpClient: &http.Client{Transport: recorder}}
	return must(api.NewClient(&config)), recorder
}

func readCounter(client *api.Client) int {
	pair, _, err := client.KV().Get("go/counter", nil)
	check(err)
	if pair == nil {
		return 0
	}
	return must(strconv.Atoi(string(pair.Value)))
}

func main() {
	if os.Args[2] == "hold" {
		hold()
		return
	}
	rounds := must(strconv.Atoi(os.Args[2]))
	client, _ := connect()
	heldLock := must(client.LockKey("go/held"))
	lockLost := must(heldLock.Lock(nil))
	heldSlot := must(client.SemaphorePrefix("go/slots", slots+1))
	slotLost := must(heldSlot.Acquire(nil))

	var group sync.WaitGroup
	var inSemaphore, highestToken atomic.Int64
	for range workers {
		group.Go(func() {
			client, recorder := connect()
			for range rounds {
				lock := must(client.LockKey("go/lock"))
				must(lock.Lock(nil))
				token := int64(recorder.token.Load())
				expect(highestToken.Swap(token) < token, "the token did not rise")
				next := readCounter(client) + 1
				must(client.KV().Put(&api.KVPair{Key: "go/counter", Value: fmt.Append(nil, next)}, nil))
				if next == workers*rounds/2 {
					fmt.Println("half")
				}
				time.Sleep(10 * time.Millisecond)
				check(lock.Unlock())
			}
		})
		group.Go(func() {
			client, _ := connect()
			for readCounter(client) < workers*rounds {
				semaphore := must(client.SemaphorePrefix("go/slots", slots+1))
				must(semaphore.Acquire(nil))
				expect(inSemaphore.Add(1) <= slots, "the semaphore has too many holders")
				time.Sleep(100 * time.Millisecond)
				inSemaphore.Add(-1)
				check(semaphore.Release())
			}
		})
	}
	group.Wait()

	expect(readCounter(client) == workers*rounds, "an increment was lost")
	select {
	case <-lockLost:
		log.Panic("the held lock was lost")
	case <-slotLost:
		log.Panic("the held slot was lost")
	default:
	}
	check(heldLock.Unlock())
	check(heldLock.Destroy())
	check(heldSlot.Release())
	check(heldSlot.Destroy())
	fmt.Println("ok")
}
