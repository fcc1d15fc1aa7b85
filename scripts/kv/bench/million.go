package main

import (
	"errors"
	"flag"
	"fmt"
	"sync/atomic"
	"syscall"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/corebox-os/corebox/scripts/kv/load"
)

// keys is how many million has. Fewer say enough when a change is tried out.
var keys = flag.Int("keys", 1_000_000, "number of `keys` in the million-key rows")

var million = []measurement{
	{"start, empty", 3, empty, restart("<= 0.3")},
	{"idle, empty", 1, empty, resident("<= 0.7")},
	{"a million keys", 1, empty, fill},
	{"idle, a million keys", 1, withMillion, resident("<= 0.8")},
	{"get with a limit of 10", 1, withMillion, limited},
	{"list paged", 1, withMillion, list(">= 10", paged)},
	{"list streamed", 1, withMillion, list(">= 3", streamed)},
	{"defragment", 1, withMillion, defragment},
	{"clients that do not read", 1, empty, slow},
	{"restart, a million keys", 3, withMillion, restart("<= 0.2")},
}

func key(i int) []byte { return fmt.Appendf(nil, "million/%07d", i) }

var behind = []byte("million0") // the end of their range

// fill puts them, a hundred in a transaction.
func fill(s store) ([]figure, error) {
	start := time.Now()
	err := s.put(*keys, key)
	return []figure{{"put 100 in each transaction, s", "", time.Since(start).Seconds()}}, err
}

func limited(s store) ([]figure, error) {
	before := s.cpu()
	times, err := load.Run(s.endpoints(), 1, 4, 3*time.Second, always(request("KV/Range", &etcdserverpb.RangeRequest{Key: key(0), RangeEnd: behind, Limit: 10})))
	return rates(times, 3*time.Second, s.cpu()-before, ">= 50", "")[:2], err
}

// list measures a way to read all keys.
func list(goal string, read func(store) error) func(store) ([]figure, error) {
	return func(s store) ([]figure, error) {
		if err := s.forgetPeak(); err != nil {
			return nil, err
		}
		before, cpu, start := s.memory("VmRSS"), s.cpu(), time.Now()
		err := read(s)
		return []figure{
			{"lists/s", goal, 1 / time.Since(start).Seconds()},
			{"CPU time, s", "", (s.cpu() - cpu) / 1e6},
			{"peak memory, relative to before", "", s.memory("VmHWM") / before},
		}, err
	}
}

func paged(s store) error {
	const page = 10_000
	first := 0
	_, err := load.Run(s.endpoints(), 1, 1, time.Hour, func() *load.Request {
		if first += page; first > *keys {
			return nil
		}
		return request("KV/Range", &etcdserverpb.RangeRequest{Key: key(first - page), RangeEnd: behind, Limit: page})
	})
	return err
}

func streamed(s store) error {
	_, err := load.Run(s.endpoints(), 1, 1, 0, always(request("KV/RangeStream", &etcdserverpb.RangeRequest{Key: key(0), RangeEnd: behind})))
	return err
}

// defragment measures how long clients wait for a put meanwhile.
func defragment(s store) ([]figure, error) {
	done := make(chan error, 1)
	start := time.Now()
	var ended atomic.Bool
	go func() {
		_, err := load.Run(s.endpoints(), 1, 1, 0, always(request("Maintenance/Defragment", &etcdserverpb.DefragmentRequest{})))
		ended.Store(true)
		done <- err
	}()
	times, err := load.Run(s.endpoints(), 1, 1, time.Hour, func() *load.Request {
		if ended.Load() {
			return nil
		}
		return putAny()
	})
	err = errors.Join(err, <-done)
	took := time.Since(start)
	quiet, err2 := load.Run(s.endpoints(), 1, 1, took, putAny)
	return []figure{
		{"took, s", "", took.Seconds()},
		{"longest put, ms", "no pause", milliseconds(times.At(1))},
		{"p99, ms", "", milliseconds(times.At(0.99))},
		{"longest put in as long a time without, ms", "", milliseconds(quiet.At(1))},
		{"p99 without, ms", "", milliseconds(quiet.At(0.99))},
	}, errors.Join(err, err2)
}

// resident measures the memory of a member that has had nothing to do for a while. What is
// anonymous belongs to the process alone; the rest are files, the program's own among them,
// which processes share and the kernel takes back when it needs the room.
func resident(goal string) func(store) ([]figure, error) {
	return func(s store) ([]figure, error) {
		time.Sleep(5 * time.Second)
		return []figure{{"anonymous memory, MiB", goal, s.memory("RssAnon")}, {"RSS with mapped files, MiB", "", s.memory("VmRSS")}}, nil
	}
}

// restart measures from the start of the process to the first answer.
func restart(goal string) func(store) ([]figure, error) {
	return func(s store) ([]figure, error) {
		if err := syscall.Kill(s[0].PID(), syscall.SIGTERM); err != nil {
			return nil, err
		}
		s[0].Wait()
		start := time.Now()
		if err := s[0].Start(0); err != nil {
			return nil, err
		}
		err := s.ready()
		return []figure{{"until it responds, ms", goal, milliseconds(time.Since(start))}}, err
	}
}
