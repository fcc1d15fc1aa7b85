package delta

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/pkg/update/payload/internal/arith"
	"github.com/corebox-os/corebox/pkg/update/payload/internal/match"
	"github.com/corebox-os/corebox/pkg/update/payload/payloadtest"
)

func newDecoder(t testing.TB) *Decoder {
	d, err := NewDecoder()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(d.Close)
	return d
}

func roundTrip(t testing.TB, d *Decoder, src, dst []byte, literals int) [][]byte {
	t.Helper()
	patches, err := Encode(t.Context(), src, dst, literals)
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	for _, patch := range patches {
		if err := d.Decode(&out, bytes.NewReader(src), patch); err != nil || len(patch) > MaxPatch {
			t.Fatalf("patch of %d bytes: %v", len(patch), err)
		}
	}
	if !bytes.Equal(out.Bytes(), dst) {
		t.Fatalf("the output differs at byte %d of %d", match.CommonPrefix(out.Bytes(), dst), len(dst))
	}
	return patches
}

func TestRandomEdits(t *testing.T) {
	need.Long(t)
	d, pool := newDecoder(t), append(payloadtest.Program(300, 0), make([]byte, 9000)...)
	for seed := range uint64(60) {
		r := rand.New(rand.NewPCG(seed, 0))
		collage := func(of []byte) (out []byte) {
			for range r.IntN(12) {
				piece := of[r.IntN(len(of)+1):]
				out = append(out, piece[:min(len(piece), r.IntN(2<<r.IntN(16)))]...)
			}
			return out
		}
		src := collage(pool)
		dst := slices.Concat(collage(src), collage(pool), src, collage(src))
		for range len(dst) >> (2 + r.IntN(14)) {
			dst[r.IntN(len(dst))] += byte(r.Uint32())
		}
		roundTrip(t, d, src, dst, 5000+r.IntN(50000))
	}
}

// Ten functions grow, which changes most of about 75,000 references.
func TestMovedReferencesAreNearlyFree(t *testing.T) {
	src, dst := payloadtest.Program(10000, 0), payloadtest.Program(10000, 1000)
	size := len(slices.Concat(roundTrip(t, newDecoder(t), src, dst, MaxLiterals)...))
	if t.Logf("%d bytes for %d", size, len(dst)); size > 6000 {
		t.Error("the delta exceeds 6000 bytes")
	}
}

func TestLimits(t *testing.T) {
	copies := func(count uint32, list ...match.Copy) []byte {
		c := new(arith.Coder)
		c.StartEncoding()
		c.Uint(kindCount, count, arith.Context{})
		codeCopies(c, list)
		return append(make([]byte, 4), c.Finish()...)
	}
	z, err := zstd.NewWriter(nil, zstd.WithWindowSize(1<<16))
	if err != nil {
		t.Fatal(err)
	}
	zeros := func(size, frames int) []byte {
		data := bytes.Repeat(z.EncodeAll(make([]byte, size), nil), frames)
		return append(binary.LittleEndian.AppendUint32(nil, uint32(len(data))), data...)
	}
	d, src := newDecoder(t), bytes.NewReader(make([]byte, 2*maxCopyLen))
	for name, patch := range map[string][]byte{
		"empty":              nil,
		"truncated literals": {9, 0, 0, 0, 1},
		"large frame":        zeros(MaxLiterals+1, 1),
		"many frames":        zeros(MaxLiterals/2, 50),
		"many copies":        copies(maxCopies + 1),
		"empty copy":         copies(1, match.Copy{}),
		"long copy":          copies(1, match.Copy{Len: maxCopyLen + 1}),
		"missing literals":   copies(1, match.Copy{To: 1, Len: 1}),
		"outside the source": copies(1, match.Copy{From: 2 * maxCopyLen, Len: 1}),
		"trailing bytes":     append(copies(0), 0),
	} {
		if err := d.Decode(new(bytes.Buffer), src, patch); !errors.Is(err, ErrInvalid) {
			t.Errorf("%s: got error %v", name, err)
		}
	}
}

// A quota discards a limited number of bytes.
type quota int

func (q *quota) Write(p []byte) (int, error) {
	if *q -= quota(len(p)); *q < 0 {
		return 0, bytes.ErrTooLarge
	}
	return len(p), nil
}

func FuzzDecode(f *testing.F) {
	d, src := newDecoder(f), payloadtest.Program(50, 0)
	for _, patch := range roundTrip(f, d, src, payloadtest.Program(50, 7), 200) {
		f.Add(patch)
	}
	f.Fuzz(func(t *testing.T, patch []byte) {
		err := d.Decode(new(quota(1<<20)), bytes.NewReader(src), patch)
		if err != nil && !errors.Is(err, ErrInvalid) && !errors.Is(err, bytes.ErrTooLarge) {
			t.Fatal(err)
		}
	})
}

func FuzzRoundTrip(f *testing.F) {
	d := newDecoder(f)
	f.Add(payloadtest.Program(6, 0), payloadtest.Program(6, 2))
	f.Add([]byte{1}, []byte{1})
	f.Fuzz(func(t *testing.T, src, dst []byte) { roundTrip(t, d, src, dst, MaxLiterals) })
}
