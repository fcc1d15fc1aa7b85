package box

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// TestCacheSources splits random lists of --cache-from values as docker's flag does, and expects
// them back.
func TestCacheSources(t *testing.T) {
	values := [][2]string{
		{"web:1", "type=registry,ref=web:1"},
		{"type=registry,ref=example.org/web", "type=registry,ref=example.org/web"},
		{"type=local,src=dir,tag=old", "type=local,src=dir,tag=old"},
		{"src=dir,type=local", "src=dir,type=local"},
		{"ref=web,type=registry", "ref=web,type=registry"},
	}
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		var fields, want []string
		for range 1 + random.IntN(4) {
			value := values[random.IntN(len(values))]
			fields, want = append(fields, strings.Split(value[0], ",")...), append(want, value[1])
		}
		if got := cacheSources(fields); !slices.Equal(got, want) {
			t.Fatalf("%q: got %q, want %q", fields, got, want)
		}
	}
}
