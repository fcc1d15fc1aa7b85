//go:build full

package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"
)

// order sends one request to the NodePort of testdata/shop.yaml, on a new connection.
func order(address string) error {
	client := http.Client{Timeout: time.Minute, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get("http://" + address + ":30080/cgi-bin/order")
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }() // it was only read
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	if !strings.HasPrefix(string(text), "served by shop-") {
		return fmt.Errorf("%s responded with %s: %q", address, response.Status, text)
	}
	return nil
}

// findShop asks the first node that responds for a node on which the NodePort is in service.
func (c *cluster) findShop() (string, error) {
	client := dns.Client{Timeout: time.Second}
	for range 10 {
		for _, n := range c.Nodes {
			response, _, err := client.Exchange(new(dns.Msg).SetQuestion("shop.any.corebox.", dns.TypeA), n.Address+":53")
			if err == nil && len(response.Answer) == 1 {
				return dns.Field(response.Answer[0], 1), nil
			}
		}
	}
	return "", errors.New("no node resolves shop.any.corebox")
}

// sendOrders keeps ordering, without retries, until stop is called or the test ends.
func (c *cluster) sendOrders() (stop func() (sent int, failures []error)) {
	ctx, cancel := context.WithCancel(c.T.Context())
	var sent int
	var failures []error
	var sender sync.WaitGroup
	sender.Go(func() {
		for pace := time.Tick(200 * time.Millisecond); ctx.Err() == nil; <-pace {
			sent++
			address, err := c.findShop()
			if err == nil {
				err = order(address)
			}
			if err != nil {
				failures = append(failures, fmt.Errorf("at %s: %w", time.Now().Format(time.TimeOnly), err))
			}
		}
	})
	return func() (int, []error) {
		cancel()
		sender.Wait()
		return sent, failures
	}
}

func (c *cluster) wantNoFailure(stop func() (sent int, failures []error)) {
	c.T.Helper()
	sent, failures := stop()
	c.T.Logf("%d of %d requests failed", len(failures), sent)
	if len(failures) > 0 {
		events, _ := c.Nodes[0].Try("kubectl events --all-namespaces | tail -n 200 | tr -s ' '") // the failures matter more
		c.T.Log(events)
	}
	c.Check(errors.Join(failures[:min(len(failures), 10)]...))
}
