package main

import (
	"crypto/rand"
	"net/http"
	"strconv"
	"time"

	"github.com/hashicorp/consul/api"

	"shop/stock"
)

var members = &http.Transport{
	DisableKeepAlives:     true, // A pooled connection may lead to a silent member.
	ResponseHeaderTimeout: 3 * time.Second,
	DialContext: stock.DialAny("GET /v1/status/leader HTTP/1.0\r\n\r\n",
		"127.0.0.1:8500", "127.0.0.1:28500", "127.0.0.1:38500")}

type tokenReader struct{ token int64 }

func (reader *tokenReader) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := members.RoundTrip(request)
	if err == nil && request.URL.Query().Has("acquire") {
		reader.token, _ = strconv.ParseInt(response.Header.Get("X-Lockstep-Token"), 10, 64)
	}
	return response, err
}

func main() {
	reader, owner := &tokenReader{}, rand.Text()
	client, err := api.NewClient(&api.Config{
		Address: "127.0.0.1:8500", HttpClient: &http.Client{Transport: reader}})
	stock.Check(err)
	// The fence makes a delay needless, but 0 would select the default of 15 seconds.
	lock, err := client.LockOpts(&api.LockOptions{
		Key: "stock/lock", Value: []byte(owner), SessionTTL: "10s", LockDelay: time.Millisecond,
		LockWaitTime: time.Second}) // A blocking query must end before the transport's timeout.
	stock.Check(err)
	stock.Retry(func() (any, error) { return lock.Lock(nil) })

	err = stock.Sell(reader.token, func() (bool, error) {
		key, _, err := client.KV().Get("stock/lock", nil)
		return key != nil && key.Session != "" && string(key.Value) == owner, err
	})
	lock.Unlock()
	stock.Check(err)
}
