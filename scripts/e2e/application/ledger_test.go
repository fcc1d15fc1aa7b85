//go:build full

package application

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/corebox-os/corebox/scripts/internal/lab"
)

// This file has what the tests of replaced and lost servers share.

const (
	ledgerPath      = "/cgi-bin/ledger"
	clusterPassword = "of-the-whole-cluster"
)

// A ledgerPage is a response of testdata/ledger.sh.
type ledgerPage struct {
	version, secret string
	records         []string
}

func readLedger(client *http.Client, url string) (ledgerPage, error) {
	body, err := get(client, url)
	if err != nil {
		return ledgerPage{}, err
	}
	lines := strings.SplitN(body, "\n", 3)
	if len(lines) < 3 {
		return ledgerPage{}, fmt.Errorf("%s responds with %q", url, body)
	}
	return ledgerPage{version: lines[0], secret: lines[1], records: strings.Fields(lines[2])}, nil
}

// lacks returns the records that the page does not have.
func (p ledgerPage) lacks(records []string) []string {
	return slices.DeleteFunc(slices.Clone(records), func(record string) bool { return slices.Contains(p.records, record) })
}

// A ledger is what visitors know of an application's data. Its methods may be called at the same time.
type ledger struct {
	mu           sync.Mutex
	sent         int
	acknowledged []string
}

// write sends a new record.
func (l *ledger) write(client *http.Client, url string) error {
	l.mu.Lock()
	l.sent++
	record := fmt.Sprint("r", l.sent)
	l.mu.Unlock()
	page, err := readLedger(client, url+"?"+record)
	if err != nil {
		return err
	}
	if !slices.Contains(page.records, record) {
		return fmt.Errorf("%s has not stored %s", url, record)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acknowledged = append(l.acknowledged, record)
	return nil
}

// keepWriting writes to each URL five times a second, until stop is called.
func (l *ledger) keepWriting(ctx context.Context, client *http.Client, urls ...string) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var writers sync.WaitGroup
	for _, url := range urls {
		writers.Go(func() {
			for pace := time.Tick(200 * time.Millisecond); ctx.Err() == nil; <-pace {
				_ = l.write(client, url) // a service that is down acknowledges nothing
			}
		})
	}
	return func() {
		cancel()
		writers.Wait()
	}
}

func (l *ledger) records() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.acknowledged)
}

// rewind gives up all records but these.
func (l *ledger) rewind(records []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acknowledged = slices.Clone(records)
}

// addServer boots a node that is in no cluster, and leaves lost nodes off.
func (o *operator) addServer() *lab.Node {
	n := o.addNode()
	o.provision(n)
	n.PowerOn()
	n.Await("", "test -e /run/corebox/blessed && systemctl is-active sshd")
	return n
}

// destinationOptions returns what the owner has to know about s3Bucket.
func (o *operator) destinationOptions() []string {
	o.Write(o.Dir+"/password", clusterPassword)
	return []string{"--password-file", o.Dir + "/password", "--env", "AWS_ACCESS_KEY_ID=" + s3User, "--env", "AWS_SECRET_ACCESS_KEY=" + s3Secret}
}

// restoreCommand is that of nodectl, for a server.
func (o *operator) restoreCommand(address string, options ...string) []string {
	return slices.Concat([]string{"install", "--restore", s3Bucket, "--yes"}, o.destinationOptions(), options, []string{"root@" + address})
}

// loseWorkstation deletes the projects, the contexts and the known hosts. The owner keeps an SSH key.
func (o *operator) loseWorkstation() {
	for _, name := range []string{"projects", ".config", ".cache", ".local", "known"} {
		o.Check(os.RemoveAll(o.Dir + "/" + name))
	}
}
