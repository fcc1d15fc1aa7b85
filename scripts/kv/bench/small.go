package main

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/corebox-os/corebox/scripts/kv/load"
)

// small is what every cluster has to do.
var small = []measurement{
	{"put, 100 clients", 5, withSmall, crowd(putAny, "1 member >= 1.5, 3 members >= 1.9", "<= 0.5")},
	{"put, 1 client", 5, withSmall, alone(putAny, "<= 0.5")},
	{"get, 100 clients", 5, withSmall, crowd(getAny, ">= 1.4", "<= 0.6")},
	{"get, 1 client", 5, withSmall, alone(getAny, "")},
}

var value = bytes.Repeat([]byte("v"), 256)

const smallKeys = 100_000

func smallKey(i int) []byte { return fmt.Appendf(nil, "small/%06d", i) }

func putAny() *load.Request {
	return request("KV/Put", &etcdserverpb.PutRequest{Key: smallKey(rand.IntN(smallKeys)), Value: value})
}

func getAny() *load.Request { return get(string(smallKey(rand.IntN(smallKeys)))) }

func get(key string) *load.Request {
	return request("KV/Range", &etcdserverpb.RangeRequest{Key: []byte(key)})
}

// crowd measures 100 clients at once.
func crowd(next func() *load.Request, throughput, cpu string) func(store) ([]figure, error) {
	return func(s store) ([]figure, error) {
		const length = 2 * time.Second
		before := s.cpu()
		times, err := load.Run(s.endpoints(), 9, 99, length, next)
		if err != nil {
			return nil, err
		}
		return rates(times, length, s.cpu()-before, throughput, cpu), nil
	}
}

// rates returns the figures of a run that has used some CPU time, in microseconds.
func rates(times load.Times, length time.Duration, used float64, throughput, cpu string) []figure {
	return []figure{
		{"requests/s", throughput, float64(len(times)) / length.Seconds()},
		{"CPU time of a request, µs", cpu, used / float64(len(times))},
		{"p50, ms", "", milliseconds(times.At(0.5))},
		{"p99, ms", "", milliseconds(times.At(0.99))},
	}
}

// alone measures one client, which waits for each answer.
func alone(next func() *load.Request, p50 string) func(store) ([]figure, error) {
	return func(s store) ([]figure, error) {
		times, err := load.Run(s.endpoints(), 1, 1, time.Second, next)
		return []figure{{"p50, ms", p50, milliseconds(times.At(0.5))}, {"p99, ms", "<= 1", milliseconds(times.At(0.99))}}, err
	}
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
