package payload

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/pkg/update/payload/internal/delta"
	"github.com/corebox-os/corebox/pkg/update/payload/payloadtest"
)

func wantError(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) || errors.Is(err, ErrCorrupt) != errors.Is(want, ErrCorrupt) {
		t.Fatalf("got error %v, want %v", err, want)
	}
}

func TestResumeAfterTruncation(t *testing.T) {
	need.Long(t)
	forBoth(t, func(t *testing.T, u update) {
		starts := u.boundaries(t)
		for _, cut := range u.positions(t) {
			n := u.node(t)
			n.served = n.served[:cut]
			wantError(t, Apply(t.Context(), n.Job), io.ErrUnexpectedEOF)
			if i, _ := slices.BinarySearch(starts, cut+1); int(n.Resume.Offset) != starts[i-1] {
				t.Fatalf("cut at %d: checkpoint at %d, chunks at %v", cut, n.Resume.Offset, starts)
			}
			u.finish(t, n)
		}
	})
}

func TestResumeAfterPowerCutAtEveryOperation(t *testing.T) {
	need.Long(t)
	forBoth(t, func(t *testing.T, u update) {
		for cut := 0; ; cut++ {
			n, left := u.node(t), cut
			fault := func() error {
				if left--; left < 0 {
					return syscall.ENOSPC
				}
				return nil
			}
			for _, d := range n.devices {
				d.fault = fault
			}
			job := n.Job
			job.Save = func(c Checkpoint) error { return errors.Join(n.Save(c), fault()) }
			err := Apply(t.Context(), job)
			u.finish(t, n)
			if left >= 0 {
				require.NoError(t, err)
				return
			}
			wantError(t, err, syscall.ENOSPC)
		}
	})
}

func TestCorruptChunkIsNotDecoded(t *testing.T) {
	need.Long(t)
	forBoth(t, func(t *testing.T, u update) {
		for _, at := range u.positions(t) {
			n := u.node(t)
			n.served[at] ^= 1 << (at % 8)
			wantError(t, Apply(t.Context(), n.Job), ErrCorrupt)
			for _, d := range n.devices {
				d.fault = func() error { return errors.New("a corrupt chunk was written") }
			}
			wantError(t, Apply(t.Context(), n.Job), ErrCorrupt) // resumes at the corrupt chunk
		}
	})
}

func TestEndlessInput(t *testing.T) {
	forBoth(t, func(t *testing.T, u update) {
		for _, good := range []int{0, 4, headerSize, len(u.data) / 2, len(u.data)} {
			r := &io.LimitedReader{R: io.MultiReader(bytes.NewReader(u.data[:good]), rand.NewChaCha8([32]byte{})), N: 1 << 60}
			n := u.node(t)
			n.Open = func(context.Context, int64) (io.ReadCloser, error) { return io.NopCloser(r), nil }
			if err := Apply(t.Context(), n.Job); good == len(u.data) {
				require.NoError(t, err)
			} else {
				wantError(t, err, ErrCorrupt)
			}
			if got := 1<<60 - r.N; got > u.info.Size {
				t.Errorf("read %d bytes of a payload of %d", got, u.info.Size)
			}
		}
	})
}

func TestMismatchedJob(t *testing.T) {
	_, u := smallUpdates(t)
	flipped := read(t, u.from, rootFile)
	flipped[5000] ^= 1
	for name, change := range map[string]func(*node){
		"no old root":     func(n *node) { n.OldRoot = nil },
		"no old UKI":      func(n *node) { n.OldUKI = nil },
		"short old root":  func(n *node) { n.OldRoot = section(flipped[:4096]) },
		"unreadable root": func(n *node) { n.OldRoot = io.NewSectionReader(section(nil), 0, 1<<20) },
		"other old root":  func(n *node) { n.OldRoot = section(noise(7, 1<<16)) },
		"other old UKI":   func(n *node) { n.OldUKI = section(noise(7, 1<<16)) },
		"one flipped bit": func(n *node) { n.OldRoot = section(flipped) },
		"other root":      func(n *node) { n.Want.Root.SHA256 = n.Want.UKI.SHA256 },
		"negative size":   func(n *node) { n.Want.UKI.Size = -1 },
		"no info":         func(n *node) { n.Info = Info{} },
		"size too small":  func(n *node) { n.Info.Size-- },
		"size too large":  func(n *node) { n.Info.Size++ },
	} {
		t.Run(name, func(t *testing.T) {
			n := u.node(t)
			change(n)
			wantError(t, Apply(t.Context(), n.Job), ErrCorrupt)
		})
	}
}

func TestReadBack(t *testing.T) {
	u, _ := smallUpdates(t)
	for i, p := range u.want.parts() {
		t.Run(p.name, func(t *testing.T) {
			n := u.node(t)
			d := n.devices[i]
			stuck := ^read(t, u.to, p.name)[len(d.cache)-1]
			d.fault = func() error { d.cache[len(d.cache)-1] = stuck; return nil }
			wantError(t, Apply(t.Context(), n.Job), ErrCorrupt)

			n = u.node(t)
			u.finish(t, n)
			n.devices[i].stable = nil // deleted after the last checkpoint
			wantError(t, Apply(t.Context(), n.Job), ErrCorrupt)
		})
	}
}

func TestUnusableCheckpointStartsOver(t *testing.T) {
	u, other := smallUpdates(t)
	for _, c := range []Checkpoint{
		{Head: other.info.Head, Offset: 100, Written: 100},
		{Head: u.info.Head, Offset: -1},
		{Head: u.info.Head, Offset: 1 << 40},
		{Head: u.info.Head, Offset: 1, Written: -1},
	} {
		n := u.node(t)
		n.Resume = c
		require.NoError(t, Apply(t.Context(), n.Job))
	}
}

func TestProgressAndCancel(t *testing.T) {
	forBoth(t, func(t *testing.T, u update) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		n := u.node(t)
		var seen []int64
		n.Progress = func(done, total int64) {
			if seen = append(seen, done); done > total/2 {
				cancel()
			}
		}
		wantError(t, Apply(ctx, n.Job), context.Canceled)
		start := n.Resume.Offset
		seen = nil
		u.finish(t, n)
		if !slices.IsSorted(seen) || seen[0] != start || seen[len(seen)-1] != u.info.Size {
			t.Errorf("progress from %d to %d was %v", start, u.info.Size, seen)
		}
	})
}

// All allocations count, so the bound holds whenever the collector runs.
func TestApplyMemory(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	old := noise(1, 1<<20)
	next := slices.Concat(bytes.Repeat(old, 24), noise(2, 9<<20), old)
	u := newUpdate(t, payloadtest.Slot(t, "1", old), payloadtest.Slot(t, "2", next), delta.MaxLiterals)
	n := u.node(t)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	require.NoError(t, Apply(t.Context(), n.Job))
	runtime.ReadMemStats(&after)
	if mib := (after.TotalAlloc - before.TotalAlloc) >> 20; mib > 48 {
		t.Errorf("allocated %d MiB", mib)
	}
}

// FuzzApply vouches for arbitrary bytes, so that they get past the hash chain.
func FuzzApply(f *testing.F) {
	_, u := smallUpdates(f)
	f.Add(newUpdate(f, u.from, u.to, delta.MaxLiterals).data)
	f.Add(u.data)
	f.Fuzz(func(t *testing.T, data []byte) {
		n := u.node(t)
		n.served, n.Info = data, Info{Size: int64(len(data)), Head: hexSum(data)}
		if err := Apply(t.Context(), n.Job); err != nil {
			wantError(t, err, ErrCorrupt)
		} else if hexSum(n.devices[0].stable) != u.want.Root.SHA256 {
			t.Fatal("accepted a wrong root")
		}
	})
}

func TestVerifySaysHowAHashTreeDoesNotFit(t *testing.T) {
	u, _ := smallUpdates(t)
	for want, change := range map[string]func(*node){
		"has root hash":        func(n *node) { n.Want.RootHash = strings.Repeat("0", 64) },
		"the hash tree covers": func(n *node) { n.Want.Root.Size += 4096 },
		"":                     func(n *node) { clear(n.devices[1].stable) },
	} {
		n := u.node(t)
		u.finish(t, n)
		change(n)
		err := n.verify(t.Context())
		require.ErrorIs(t, err, ErrCorrupt)
		require.ErrorContains(t, err, want)
	}
}
