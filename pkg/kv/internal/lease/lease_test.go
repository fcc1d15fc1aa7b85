package lease

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
)

// TestScripts plays testdata. "now" is in seconds and moves by `at`.
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		leases := New()
		now := time.Unix(0, 0)
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			var out strings.Builder
			for line := range strings.Lines(d.Input) {
				var verb, key string
				var id, n int64
				fmt.Sscan(line, &verb)
				switch verb {
				case "grant":
					fmt.Sscan(line, &verb, &id, &n)
					fmt.Fprintf(&out, "%v\n", leases.Grant(id, n, now))
				case "attach":
					fmt.Sscan(line, &verb, &key, &id)
					fmt.Fprintf(&out, "%v\n", leases.Attach(key, id))
				case "revoke":
					fmt.Sscan(line, &verb, &id)
					keys, err := leases.Revoke(id)
					fmt.Fprintf(&out, "%v %v\n", keys, err)
				case "release":
					fmt.Sscan(line, &verb, &id)
					fmt.Fprintf(&out, "%v\n", leases.Release(id))
				case "renew":
					fmt.Sscan(line, &verb, &id)
					ttl, err := leases.Renew(id, now)
					fmt.Fprintf(&out, "%d %v\n", ttl, err)
				case "left":
					fmt.Sscan(line, &verb, &id)
					l, left, err := leases.Left(id, now)
					fmt.Fprintf(&out, "%d of %d %v %v\n", left, l.TTL, leases.Keys(id), err)
				case "note":
					fmt.Sscan(line, &verb, &id, &n)
					fmt.Fprintf(&out, "%v %v\n", leases.Note(id, n), leases.Noted(id))
				case "aged":
					fmt.Sscan(line, &verb, &n)
					fmt.Fprintf(&out, "%v\n", leases.Aged(now, time.Duration(n)*time.Second, 10))
				case "lead":
					leases.Lead(now)
				case "follow":
					leases.Follow()
				case "at":
					fmt.Sscan(line, &verb, &n)
					now = time.Unix(n, 0)
					fmt.Fprintf(&out, "expired %v\n", leases.Expired(now, 10))
				}
			}
			return out.String()
		})
	})
}

func TestExpiryOrder(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	leases, start := New(), time.Unix(0, 0)
	leases.Lead(start)
	ends := map[int64]int64{}
	for id := range int64(500) {
		ttl := 1 + random.Int64N(100)
		if err := leases.Grant(id, ttl, start); err != nil {
			t.Fatal(err)
		}
		ends[id] = ttl
	}
	for second := range int64(101) {
		now := start.Add(time.Duration(second) * time.Second)
		for id, end := range ends {
			if random.IntN(50) == 0 && end > second {
				ttl, err := leases.Renew(id, now)
				if err != nil {
					t.Fatal(err)
				}
				ends[id] = second + ttl
			}
		}
		var want []int64
		for id, end := range ends {
			if end <= second {
				want = append(want, id)
			}
		}
		got := leases.Expired(now, 1000)
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Fatalf("at %d: %d leases have expired, want %d", second, len(got), len(want))
		}
		for _, id := range got {
			if _, err := leases.Revoke(id); err != nil {
				t.Fatal(err)
			}
			if _, err := leases.Renew(id, now); !errors.Is(err, ErrNotFound) {
				t.Fatal(err)
			}
			delete(ends, id)
		}
	}
}
