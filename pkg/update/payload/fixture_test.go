package payload

import (
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/payload/payloadtest"
)

func read(t testing.TB, dir, name string) []byte {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(dir, name))
	require.NoError(t, err)
	return data
}

func noise(seed byte, size int) []byte {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(data) // never fails
	return data
}

func section(data []byte) *io.SectionReader {
	return io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data)))
}

// A device has a write cache and exactly the size of the file it is for.
type device struct {
	t             testing.TB
	cache, stable []byte
	fault         func() error // consulted before each write and sync
}

func (d *device) ReadAt(p []byte, off int64) (int, error) { return section(d.stable).ReadAt(p, off) }

func (d *device) WriteAt(p []byte, off int64) (int, error) {
	if int(off)+len(p) > len(d.cache) {
		d.t.Fatalf("write of %d bytes at %d to a file of %d", len(p), off, len(d.cache))
	}
	if err := d.fault(); err != nil {
		return 0, err
	}
	return copy(d.cache[off:], p), nil
}

func (d *device) Sync() error {
	err := d.fault()
	if err == nil {
		copy(d.stable, d.cache)
	}
	return err
}

// An update is a payload with the slots it was made of.
type update struct {
	from, to string
	data     []byte
	info     Info
	want     Image
}

func newUpdate(t testing.TB, from, to string, literals int) update {
	var data bytes.Buffer
	info, err := create(t.Context(), &data, from, to, literals)
	require.NoError(t, err)
	want, err := Describe(to)
	require.NoError(t, err)
	return update{from, to, data.Bytes(), info, want}
}

// smallUpdates returns a full payload and a delta of several chunks each.
func smallUpdates(t testing.TB) (full, diff update) {
	old := noise(1, 30000)
	next := slices.Concat(old[20000:], noise(2, 700), old[:9000], noise(3, 600), old[9100:20000])
	for i := 0; i < len(next); i += 301 {
		next[i]++
	}
	from, to := payloadtest.Slot(t, "1.0.0", old), payloadtest.Slot(t, "1.1.0", next)
	return newUpdate(t, "", to, 7001), newUpdate(t, from, to, 500)
}

func forBoth(t *testing.T, test func(*testing.T, update)) {
	full, diff := smallUpdates(t)
	t.Run("full", func(t *testing.T) { test(t, full) })
	t.Run("delta", func(t *testing.T) { test(t, diff) })
}

// A node is a Job with its devices and the server's copy of the payload.
type node struct {
	Job
	devices [4]*device
	served  []byte
}

func (u update) node(t testing.TB) *node {
	n := &node{served: slices.Clone(u.data)}
	for i, b := range []Blob{u.want.Root, u.want.Verity, u.want.UKI, u.want.Loader} {
		n.devices[i] = &device{t, noise(9, int(b.Size)), noise(9, int(b.Size)), func() error { return nil }}
	}
	n.Job = Job{
		Info: u.info, Want: u.want, Root: n.devices[0], Verity: n.devices[1], UKI: n.devices[2], Loader: n.devices[3],
		Open: func(_ context.Context, offset int64) (io.ReadCloser, error) {
			if offset != 0 && offset != n.Resume.Offset {
				t.Errorf("opened at %d, checkpoint at %d", offset, n.Resume.Offset)
			}
			return io.NopCloser(bytes.NewReader(n.served[offset:])), nil
		},
		Save: func(c Checkpoint) error { n.Resume = c; return nil },
	}
	if u.from != "" {
		n.OldRoot = section(append(read(t, u.from, rootFile), noise(8, 5000)...))
		n.OldUKI = section(read(t, u.from, ukiFile))
	}
	return n
}

// finish cuts the power, then resumes without faults and expects the new slot. What was
// already applied is served as zeros, so starting over fails.
func (u update) finish(t *testing.T, n *node) {
	t.Helper()
	for _, d := range n.devices {
		copy(d.cache, d.stable)
		d.fault = func() error { return nil }
	}
	n.served = slices.Clone(u.data)
	clear(n.served[:n.Resume.Offset])
	require.NoError(t, Apply(t.Context(), n.Job))
	for i, p := range u.want.parts() {
		if !bytes.Equal(n.devices[i].stable, read(t, u.to, p.name)) {
			t.Fatalf("%s differs", p.name)
		}
	}
}

// boundaries returns the offsets of the chunks.
func (u update) boundaries(t *testing.T) []int {
	n, offsets := u.node(t), []int{0}
	n.Save = func(c Checkpoint) error { offsets = append(offsets, int(c.Offset)); return nil }
	require.NoError(t, Apply(t.Context(), n.Job))
	if len(offsets) < 4 {
		t.Fatalf("too few chunks to test with: %v", offsets)
	}
	return offsets[:len(offsets)-1]
}

// positions returns one offset in each header field of each chunk, and random ones.
func (u update) positions(t *testing.T) []int {
	positions := []int{len(u.data) - 1}
	for _, start := range u.boundaries(t) {
		for _, i := range []int{-1, 0, 4, 7, 8, 12, 16, headerSize - 1, headerSize} {
			positions = append(positions, max(0, start+i))
		}
	}
	return append(positions, rand.New(rand.NewPCG(1, 1)).Perm(len(u.data))[:20]...)
}
