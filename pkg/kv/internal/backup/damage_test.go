package backup

import (
	"bytes"
	"io"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/catalog"
)

// damagedDatabase returns an open file and its bytes, which no longer match their checksum.
func damagedDatabase(t *testing.T) (*backend.Backend, []byte) {
	path := t.TempDir() + "/db"
	file, err := backend.Open(path)
	require.NoError(t, err)
	batch := &backend.Batch{}
	batch.Put(backend.Roles, []byte("account"), []byte("balance=1000"))
	require.NoError(t, file.Commit(batch, 1, 1))
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	data = bytes.ReplaceAll(data, []byte("=1000"), []byte("=9000"))
	require.NoError(t, os.WriteFile(path, data, 0o600))
	t.Cleanup(func() { require.NoError(t, file.Close()) })
	return file, data
}

func TestDamagedDatabaseIsNotShipped(t *testing.T) {
	withSite(t, func(s *site) {
		s.start()
		s.stop()
		s.member.file, _ = damagedDatabase(s.t)
		s.config.Damage = s.member.file.Damage
		s.start()
		s.apply(1)
		_, err := s.tail.Demand(s.t.Context())
		require.ErrorIs(s.t, err, backend.ErrDamaged)
		s.ship(1)
		s.holds("s1 l1-1 l2-2 l3-3")

		s.member.change(func(m *memberState) { m.applied += 3 })
		s.ship(1)
		s.holds("s1 l1-1 l2-2 l3-3")
		s.pass(logInterval) // the last attempt may have coincided with one at a snapshot
		require.Contains(s.t, s.shipper.Status().Problem, "cannot start a new chain")
	})
}

func TestVerifyLooksIntoASnapshot(t *testing.T) {
	withBackup(t, func(s *site) {
		_, data := damagedDatabase(s.t)
		encoder, err := newEncoder()
		require.NoError(s.t, err)
		var sealed bytes.Buffer
		name := s.object("s2").Name()
		require.NoError(s.t, seal(&sealed, encoder, s.config.Recipients, header{Name: name}, func(w io.Writer) error {
			_, err := w.Write(data)
			return err
		}))
		s.bucket.data[name] = sealed.Bytes()
		problems := s.verify().Problems
		require.Len(s.t, problems, 1)
		require.ErrorIs(s.t, problems[0], backend.ErrDamaged)
	})
}

// withThreeSnapshots runs a test on encrypted backups that are older than their retention, and whose
// shipper has stopped.
func withThreeSnapshots(t *testing.T, test func(*site)) {
	withSite(t, func(s *site) {
		s.encrypt()
		s.start()
		for range 2 {
			s.ship(1)
			s.pass(snapshotInterval)
		}
		s.stop()
		s.holds("s1 s2 s3 l1-1 l2-2 l3-3")
		s.config.Retention = 24 * time.Hour
		s.pass(2 * s.config.Retention)
		test(s)
	})
}

func TestExpiryKeepsASoundSnapshot(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*site, catalog.Object)
		want   string
	}{
		"intact":         {func(*site, catalog.Object) {}, "s3 l3-3"},
		"damaged":        {func(s *site, o catalog.Object) { s.bucket.data[o.Name()][300]++ }, "s2 s3 l2-2 l3-3"},
		"without digest": {func(s *site, o catalog.Object) { delete(s.bucket.data, o.DigestName()) }, "s2 s3 l2-2 l3-3"},
	} {
		t.Run(name, func(t *testing.T) {
			withThreeSnapshots(t, func(s *site) {
				first := s.object("s1")
				test.change(s, s.object("s3"))
				s.start()
				s.holds("s1 s2 s3 l1-1 l2-2 l3-3") // the clock may have been set
				s.pass(s.config.Retention + 2*pruneInterval)
				s.stop()
				s.holds(test.want)
				require.NotContains(s.t, s.bucket.data, first.DigestName())
			})
		})
	}
}

func TestNothingExpiresUnread(t *testing.T) {
	for _, kind := range []string{"digest-", "snapshot-"} {
		withThreeSnapshots(t, func(s *site) {
			s.bucket.withheld = kind
			s.start()
			s.pass(s.config.Retention + 2*pruneInterval)
			s.holds("s1 s2 s3 l1-1 l2-2 l3-3")
			require.Contains(s.t, s.shipper.Status().Problem, "nothing expires", kind)

			s.bucket.change(func() { s.bucket.withheld = "" })
			s.pass(2 * pruneInterval)
			s.holds("s3 l3-3")
			require.Empty(s.t, s.shipper.Status().Problem, kind)
		})
	}
}

func TestLossInTheTargetBringsANewSnapshot(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*site)
		want   string
	}{
		"none":             {func(*site) {}, "s1 l1-1 l2-2 l3-3"},
		"the last log":     {func(s *site) { s.lose("l3-3") }, "s1 s3 l1-1 l2-2"},
		"an earlier log":   {func(s *site) { s.lose("l2-2") }, "s1 s3 l1-1 l3-3"},
		"a cut snapshot":   {func(s *site) { s.cut("s1", 100) }, "s1 s3 l1-1 l2-2 l3-3"},
		"before a restart": {func(s *site) { s.stop(); s.cut("s1", 0); s.start() }, "s1 s3 l1-1 l2-2 l3-3"},
	} {
		t.Run(name, func(t *testing.T) {
			withSite(t, func(s *site) {
				s.start()
				s.ship(1)
				s.ship(1)
				test.change(s)
				s.pass(40 * logInterval)
				s.holds(test.want)
				s.reports(3, "")
			})
		})
	}
}

func (s *site) cut(word string, size int) {
	name := s.object(word).Name()
	s.bucket.change(func() { s.bucket.data[name] = s.bucket.data[name][:size] })
}

func TestBackupsExpireOnAFullTarget(t *testing.T) {
	withThreeSnapshots(t, func(s *site) {
		s.bucket.refuse("log", "snapshot")
		s.start()
		s.ship(1)
		s.pass(10 * logInterval)
		s.holds("s3 l3-3")
	})
}
