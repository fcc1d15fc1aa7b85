package backup

import (
	"bufio"
	"bytes"
	"io"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/kv/internal/catalog"
	"github.com/corebox-os/corebox/pkg/kv/internal/tail"
)

func FuzzLog(f *testing.F) {
	e := tail.Entry{Index: 7, Term: 2, Time: time.Unix(1000, 0), Revision: 5, Data: []byte("request")}
	log := catalog.Object{Chain: catalog.ChainName(e.Time, 1), Kind: catalog.Log, First: 7, Last: 7, Revision: 5, Time: e.Time, Mark: mark(e)}
	encoder, err := newEncoder()
	if err != nil {
		f.Fatal(err)
	}
	var sealed bytes.Buffer
	if err := seal(&sealed, encoder, nil, header{Name: log.Name()}, func(w io.Writer) error { return writeEntries(w, []tail.Entry{e}) }); err != nil {
		f.Fatal(err)
	}
	for size := range sealed.Len() + 1 {
		f.Add(sealed.Bytes()[:size])
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		var got tail.Entry
		err := unseal(bytes.NewReader(data), log, nil, func(_ header, payload *bufio.Reader) error {
			return readEntries(payload, log, func(e tail.Entry) error {
				got = e
				return nil
			})
		})
		whole := bytes.Equal(data, sealed.Bytes())
		truncated := !whole && bytes.HasPrefix(sealed.Bytes(), data)
		if whole && err != nil || truncated && err == nil || err == nil && !bytes.Equal(got.Data, e.Data) {
			t.Errorf("%d bytes read as %+v: %v", len(data), got, err)
		}
	})
}

func TestLaterFormatIsRefused(t *testing.T) {
	if h, err := readHeader(bufio.NewReader(strings.NewReader(`{"format":2}` + "\n"))); err == nil {
		t.Errorf("read %+v", h)
	}
}

func TestSnapshotFromTheFutureDelaysNoOther(t *testing.T) {
	for age, want := range map[time.Duration]time.Duration{-24 * time.Hour: 0, -time.Second: 6 * time.Hour, time.Hour: 5 * time.Hour} {
		if got := untilSnapshot(age, 6*time.Hour); got != want {
			t.Errorf("a snapshot of the age %v is followed by the next in %v", age, got)
		}
	}
}

// After a restore, another request can have the same index, term and revision.
func TestMarkDependsOnTheRequest(t *testing.T) {
	if mark(tail.Entry{Index: 7, Data: []byte("a")}) == mark(tail.Entry{Index: 7, Data: []byte("b")}) {
		t.Error("two requests have one mark")
	}
}

func TestOnlyAnEncryptedObjectNeedsAnIdentity(t *testing.T) {
	identity, err := age.GenerateHybridIdentity()
	require.NoError(t, err)
	encoder, err := zstd.NewWriter(nil)
	require.NoError(t, err)
	for _, recipients := range [][]age.Recipient{nil, {identity.Recipient()}} {
		o := catalog.Object{Kind: catalog.Snapshot, Encrypted: recipients != nil}
		var sealed bytes.Buffer
		require.NoError(t, seal(&sealed, encoder, recipients, header{Name: o.Name()}, func(io.Writer) error { return nil }))
		err := unseal(&sealed, o, nil, func(header, *bufio.Reader) error { return nil })
		require.ErrorIs(t, err, map[bool]error{true: errNoIdentity}[o.Encrypted])
	}
}
