//go:build full

package application

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/corebox-os/corebox/scripts/internal/lab"
)

// get returns the body of a response with the status 200.
func get(client *http.Client, url string) (string, error) {
	response, err := client.Get(url)
	if err != nil {
		return "", err
	}
	defer func() { _ = response.Body.Close() }() // it was only read
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s: %.200s", url, response.Status, body)
	}
	return string(body), err
}

// underLoad runs work while each client sends about twenty requests a second, and fails the step if
// one of them fails. It returns how often each response came.
func underLoad(l *lab.Lab, url string, clients []*http.Client, work func()) map[string]int {
	ctx, stop := context.WithCancel(l.T.Context())
	var senders sync.WaitGroup
	var mu sync.Mutex
	var failures []string
	var slowest time.Duration
	responses, sent := map[string]int{}, 0
	for _, client := range clients {
		senders.Go(func() {
			for pace := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-pace {
				began := time.Now()
				body, err := get(client, url)
				mu.Lock()
				sent, slowest = sent+1, max(slowest, time.Since(began))
				if err != nil {
					failures = append(failures, began.Format("15:04:05.000 ")+err.Error())
				} else {
					responses[body]++
				}
				mu.Unlock()
			}
		})
	}
	defer func() {
		stop()
		senders.Wait()
		l.T.Logf("%d of %d requests failed; the slowest took %v", len(failures), sent, slowest.Round(time.Millisecond))
		for _, failure := range failures[:min(len(failures), 10)] {
			l.T.Error(failure)
		}
	}()
	work()
	return responses
}
