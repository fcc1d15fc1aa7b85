package backup

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/kv/internal/catalog"
	"github.com/corebox-os/corebox/pkg/kv/internal/tail"
)

// withBackup runs a test on the encrypted chain s2 l1-1 l2-2 l3-4 l5-6 l7-8.
func withBackup(t *testing.T, test func(*site)) {
	withSite(t, func(s *site) {
		s.encrypt()
		s.apply(1)
		s.start()
		for range 3 {
			s.ship(2)
		}
		s.stop()
		test(s)
	})
}

// restore returns the data of the entries that follow the snapshot, also beside an error.
func (s *site) restore(to catalog.Point) (entries string, err error) {
	plan, err := s.reader.Plan(s.t.Context(), to)
	if err != nil {
		return "", err
	}
	var database bytes.Buffer
	if err := s.reader.Snapshot(s.t.Context(), plan.Snapshot, &database); err != nil {
		return "", err
	}
	if database.Len() == 0 {
		s.t.Error("the snapshot is empty")
	}
	err = s.reader.Replay(s.t.Context(), plan, func(e tail.Entry) error {
		entries += string(e.Data)
		return nil
	})
	return entries, err
}

func (s *site) verify() Findings {
	h := s.histories()[0]
	found, err := s.reader.Verify(s.t.Context(), h, h.Chains[len(h.Chains)-1])
	require.NoError(s.t, err)
	return found
}

// rewrite stores other entries under the name of a log.
func (s *site) rewrite(word string, entries ...tail.Entry) {
	encoder, err := newEncoder()
	require.NoError(s.t, err)
	var sealed bytes.Buffer
	name := s.object(word).Name()
	require.NoError(s.t, seal(&sealed, encoder, s.config.Recipients, header{Name: name}, func(w io.Writer) error { return writeEntries(w, entries) }))
	s.bucket.data[name] = sealed.Bytes()
}

func TestRestoreEndsAtItsPoint(t *testing.T) {
	withBackup(t, func(s *site) {
		for to, want := range map[catalog.Point]string{{}: "345678", {Revision: 5}: "345", {Time: s.object("l3-4").Time.Add(time.Second)}: "34"} {
			if got, err := s.restore(to); got != want || err != nil {
				s.t.Errorf("to %v: replayed %q, want %q: %v", to, got, want, err)
			}
		}
		plan := catalog.Plan{Snapshot: catalog.Object{Last: 3}, Logs: []catalog.Object{s.object("l3-4")}}
		err := s.reader.Replay(s.t.Context(), plan, func(tail.Entry) error { return errAway })
		if !strings.Contains(fmt.Sprint(err), "cannot replay entry 4") {
			s.t.Errorf("from a snapshot within a log: %v", err)
		}
		if found := s.verify(); found.Read != 6 || found.Problems != nil || found.Locked != nil {
			s.t.Errorf("%+v", found)
		}
	})
}

func TestBackupWithoutRecipientsNeedsNoKey(t *testing.T) {
	withSite(t, func(s *site) {
		s.start()
		s.ship(2)
		if got, err := s.restore(catalog.Point{}); got != "23" || err != nil {
			s.t.Errorf("replayed %q: %v", got, err)
		}
	})
}

func TestNothingIsReadableWithoutTheKey(t *testing.T) {
	withBackup(t, func(s *site) {
		stranger, err := age.GenerateHybridIdentity()
		require.NoError(s.t, err)
		for want, identities := range map[string][]age.Identity{"--identity": nil, "another key": {stranger}} {
			s.reader.Identities = identities
			if _, err := s.restore(catalog.Point{}); !Locked(err) {
				s.t.Errorf("got %v", err)
			}
			if found := s.verify(); found.Read != 0 || found.Problems != nil || !strings.Contains(fmt.Sprint(found.Locked), want) {
				s.t.Errorf("got %+v, want %q", found, want)
			}
		}
	})
}

func TestDamageIsFoundAndNotReplayed(t *testing.T) {
	truncate := func(s *site, word string) {
		name := s.object(word).Name()
		s.bucket.data[name] = s.bucket.data[name][:len(s.bucket.data[name])-1]
	}
	for name, test := range map[string]struct {
		damage         func(*site)
		want, replayed string
	}{
		"a lost snapshot":      {func(s *site) { s.lose("s2") }, "is missing", ""},
		"a lost log":           {func(s *site) { s.lose("l5-6") }, ".age is missing: the log lacks the entries 5 to 6", ""},
		"a truncated snapshot": {func(s *site) { truncate(s, "s2") }, "/snapshot-", ""},
		"a truncated log":      {func(s *site) { truncate(s, "l5-6") }, "/log-000000000005", "34"},
		"too few entries":      {func(s *site) { s.rewrite("l5-6", tail.Entry{Revision: 5}) }, "unexpected EOF", "34"},
		"other entries":        {func(s *site) { s.rewrite("l5-6", tail.Entry{Revision: 5}, tail.Entry{Revision: 6}) }, "does not match its name", "34"},
		"another object": {func(s *site) {
			s.bucket.data[s.object("s2").Name()] = s.bucket.data[s.object("l1-1").Name()]
		}, "it has the content of", ""},
	} {
		withBackup(t, func(s *site) {
			test.damage(s)
			replayed, err := s.restore(catalog.Point{})
			if !strings.Contains(fmt.Sprint(err), test.want) || replayed != test.replayed || Locked(err) {
				s.t.Errorf("%s: replayed %q: %v", name, replayed, err)
			}
			if found := s.verify(); len(found.Problems) != 1 || !strings.Contains(errors.Join(found.Problems...).Error(), test.want) {
				s.t.Errorf("%s: %+v", name, found)
			}
		})
	}
}

func TestLostLogBeforeANewChainIsFound(t *testing.T) {
	withBackup(t, func(s *site) {
		s.encrypt()
		s.bucket.refuse("snapshot")
		s.apply(1)
		s.start()
		s.ship(1)
		s.bucket.refuse()
		s.pass(10 * logInterval)
		s.stop()
		s.holds("s2 l1-1 l2-2 l3-4 l5-6 l7-8; s10 l9-9 l10-10")
		require.NoError(s.t, s.bucket.Delete(s.t.Context(), s.histories()[0].Chains[1].Logs[0].Name()))
		if found := s.verify(); len(found.Problems) != 1 {
			s.t.Errorf("%+v", found)
		}
	})
}
