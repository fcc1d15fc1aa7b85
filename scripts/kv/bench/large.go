package main

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/corebox-os/corebox/scripts/kv/load"
)

var objectCount = flag.Int("objects", 500_000, "number of `values` of 2 KiB in the rows for a large store")

// large is a store of 1 GB. One row has all figures, because the load takes minutes.
var large = []measurement{{"large store", 1, withObjects, serveObjects}}

var catchingUp = []measurement{{"snapshot of a large store", 1, withoutLastMember, catchUp}}

func objectKey(i int) []byte { return fmt.Appendf(nil, "/registry/pods/default/pod-%07d", i) }

// withObjects puts one value in a request. In batches, etcd's last 5,000 entries would be most of its memory.
func withObjects(s store) error {
	values := objects()
	var next atomic.Int64
	_, err := load.Run(s.endpoints(), 10, 100, time.Hour, func() *load.Request {
		i := int(next.Add(1)) - 1
		if i >= *objectCount {
			return nil
		}
		return request("KV/Put", &etcdserverpb.PutRequest{Key: objectKey(i), Value: []byte(values[i%len(values)])})
	})
	return err
}

func serveObjects(s store) ([]figure, error) {
	const settle = 20 * time.Second
	time.Sleep(settle)
	figures := []figure{{"anonymous memory, MiB", "<= 0.75", s.memory("RssAnon")}}
	restarted, err := restart("")(s)
	if err != nil {
		return nil, err
	}
	time.Sleep(settle)
	figures = append(figures, figure{"restart, ms", "", restarted[0].value}, figure{"anonymous after it, MiB", "<= 0.75", s.memory("RssAnon")})
	for _, reads := range []struct {
		name, goal string
		keys       int
	}{
		{"gets of 10 MB", ">= 2", min(5000, *objectCount)},
		{"cold gets", "", *objectCount}, // nearly all miss kvd's cache, but not the kernel's
	} {
		found, err := crowd(func() *load.Request { return get(string(objectKey(rand.IntN(reads.keys)))) }, reads.goal, "")(s)
		if err != nil {
			return nil, err
		}
		for _, f := range found[:2] {
			figures = append(figures, figure{reads.name + ", " + f.name, f.goal, f.value})
		}
	}
	pages, err := pageThroughObjects(s)
	return append(figures, pages...), err
}

// pageThroughObjects lists as Kubernetes' clients do, for five seconds.
func pageThroughObjects(s store) ([]figure, error) {
	const page, length = 500, 5 * time.Second
	first, before := -page, s.cpu()
	times, err := load.Run(s.endpoints(), 1, 1, length, func() *load.Request {
		first = (first + page) % *objectCount
		return request("KV/Range", &etcdserverpb.RangeRequest{Key: objectKey(first), RangeEnd: []byte("/registry/pods0"), Limit: page})
	})
	return []figure{
		{"list, pages of 500 a second", "", float64(len(times)) / length.Seconds()},
		{"list, CPU time of a page, µs", "", (s.cpu() - before) / float64(len(times))},
	}, err
}

func withoutLastMember(s store) error {
	last := len(s) - 1
	if err := s[last].Stop(); err != nil {
		return err
	}
	return withObjects(s[:last])
}

// catchUp samples the leader and the last member until that has the store.
func catchUp(s store) ([]figure, error) {
	time.Sleep(20 * time.Second)
	receiver := s[len(s)-1:]
	if err := receiver[0].Start(0); err != nil {
		return nil, err
	}
	start, done := time.Now(), make(chan error, 1)
	go func() { done <- receiver.ready() }()
	stopPuts := trickle(s)
	var sending, receiving float64
	for {
		sending, receiving = max(sending, s.memory("RssAnon")), max(receiving, receiver.memory("RssAnon"))
		select {
		case <-time.After(50 * time.Millisecond):
		case err := <-done:
			took := time.Since(start)
			puts, failed := stopPuts()
			if err := errors.Join(err, failed); err != nil {
				return nil, err
			}
			return []figure{
				{"took, s", "<= 0.9", took.Seconds()},
				{"sender's anonymous peak, MiB", "<= 0.75", sending},
				{"receiver's anonymous peak, MiB", "<= 0.75", receiving},
				{"a put meanwhile, p99, ms", "", milliseconds(puts.At(0.99))},
				{"the longest, ms", "", milliseconds(puts.At(1))},
			}, nil
		}
	}
}

// trickle has one client put to the first member, with pauses of 20 ms, until stop is called.
func trickle(s store) (stop func() (load.Times, error)) {
	var times load.Times
	var stopped atomic.Bool
	done := make(chan error, 1)
	go func() {
		var err error
		times, err = load.Run(s.endpoints(), 1, 1, time.Hour, func() *load.Request {
			time.Sleep(20 * time.Millisecond)
			if stopped.Load() {
				return nil
			}
			return putAny()
		})
		done <- err
	}()
	return func() (load.Times, error) {
		stopped.Store(true)
		err := <-done
		return times, err
	}
}
