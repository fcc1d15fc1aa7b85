package netboot

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/node/installer"
	"github.com/corebox-os/corebox/pkg/node/liveimage"
)

func (f *fixture) record(id ID) record {
	r, err := f.Dir.read(id)
	require.NoError(f.t, err)
	return r
}

func TestWhichStatesAreServed(t *testing.T) {
	f := newFixture(t)
	for state, served := range map[State]bool{Approved: true, Booting: true, Installing: true, Installed: false, Joined: false, Failed: false} {
		for _, expired := range []bool{false, true} {
			f.approve(mac1, Approval{Join: true}, "")
			host := f.record(mac1)
			host.State = state
			if expired {
				host.Expires = f.now()
			}
			require.NoError(t, f.Dir.write(host))
			at, tokensBefore := f.locationOf(host), len(f.tokens.usable())
			gets := func(name string) bool {
				status, _, err := fetch("GET", at.url(name), "")
				require.NoError(t, err)
				return status == http.StatusOK
			}
			_, tftpErr := f.receive(at.path(liveimage.EFI))
			_, tokenErr := f.tokenFor(t.Context(), host)
			for what, got := range map[string]bool{
				"TFTP": tftpErr == nil, "HTTP": gets(liveimage.EFI), "a config": gets(fileConfig), "an offer": f.offer(mac1) != "",
				"a token": tokenErr == nil, "a new ticket": len(f.tokens.usable()) > tokensBefore,
			} {
				if got != (served && !expired) {
					t.Errorf("%s, expired %t: it gets %s: %t", state, expired, what, got)
				}
			}
		}
	}
}

func TestWhichCardsAnApprovalCovers(t *testing.T) {
	const uuid2 ID = "ffeeddcc-bbaa-9988-7766-554433221100"
	for name, c := range map[string]struct {
		id, usedBy ID
		seen       Sighting
		want       bool
	}{
		"its MAC address":                 {mac1, "", Sighting{MAC: mac1, UUID: uuid1}, true},
		"another card":                    {mac1, "", Sighting{MAC: mac2, UUID: uuid1}, false},
		"the first card with its UUID":    {uuid1, "", Sighting{MAC: mac1, UUID: uuid1}, true},
		"that card again":                 {uuid1, mac1, Sighting{MAC: mac1, UUID: uuid1}, true},
		"a second card with its UUID":     {uuid1, mac1, Sighting{MAC: mac2, UUID: uuid1}, false},
		"that card, in another host":      {uuid1, mac1, Sighting{MAC: mac1, UUID: uuid2}, false},
		"a card whose host gives no UUID": {uuid1, "", Sighting{MAC: mac1}, false},
	} {
		if got := (Host{ID: c.id, Sighting: Sighting{MAC: c.usedBy}}).covers(c.seen); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

// Otherwise a host that was approved under both names would be erased twice.
func TestWhichOfTwoApprovalsCounts(t *testing.T) {
	f := newFixture(t)
	f.approve(mac1, Approval{Erase: true}, ownConfig)
	f.approve(uuid1, Approval{Erase: true}, ownConfig)
	if file := f.offer(mac1, withUUID(uuid1Wire)); !strings.Contains(file, f.record(mac1).Secret) {
		t.Errorf("the host was offered %q", file)
	}
	f.report(f.boot(mac1), installer.StatusInstalled)
	if file := f.offer(mac1, withUUID(uuid1Wire)); file != "" {
		t.Errorf("the installed host was offered %q", file)
	}
}

func TestWhichTokenAHostGets(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile func(f *fixture, token string)
		want      string
	}{
		"at once":                {func(*fixture, string) {}, "the same"},
		"half an hour later":     {func(f *fixture, _ string) { f.pass(tokenTTL / 2) }, "a new one"},
		"after it expired":       {func(f *fixture, _ string) { f.pass(2 * tokenTTL) }, "a new one"},
		"after it was spent":     {func(f *fixture, id string) { f.tokens.spend(id) }, "none"},
		"long after that":        {func(f *fixture, id string) { f.tokens.spend(id); f.pass(2 * tokenTTL) }, "none"},
		"after a new approval":   {func(f *fixture, _ string) { f.approve(mac1, Approval{Join: true}, "") }, "none"},
		"after it was forgotten": {func(f *fixture, _ string) { _, err := f.Dir.Forget(mac1); require.NoError(f.t, err) }, "none"},
	} {
		f := newFixture(t)
		f.approve(mac1, Approval{Join: true}, "")
		first := f.token(f.boot(mac1))
		host := f.record(mac1)
		c.meanwhile(f, first.ID())
		text, err := f.tokenFor(t.Context(), host)
		got := "a new one"
		switch {
		case err != nil:
			got = "none"
		case text == first.String():
			got = "the same"
		}
		if got != c.want || len(f.tokens.usable()) > 1 {
			t.Errorf("%s: it gets %s, want %s; usable are %v", name, got, c.want, f.tokens.usable())
		}
	}
}

func TestWhichTokensAreRevoked(t *testing.T) {
	for name, c := range map[string]struct {
		age           time.Duration
		used, revoked bool
	}{
		"unused":                         {0, false, true},
		"spent":                          {0, true, false},
		"expired by this host's clock":   {tokenTTL + time.Minute, false, true},
		"expired by every node's clock":  {tokenTTL + 6*time.Minute, false, false},
		"spent, and expired by them all": {tokenTTL + 6*time.Minute, true, false},
	} {
		now, revoked := time.Unix(1e9, 0), false
		tokens := &fakeTokens{now: func() time.Time { return now }, beforeRevoking: func(*authority.Ticket) { revoked = true }}
		given, err := tokens.NewToken(t.Context(), tokenTTL, authority.Ticket{Uses: 1, WatchOnly: true})
		require.NoError(t, err)
		if c.used {
			tokens.spend(given.ID())
		}
		spent, err := Revoke(t.Context(), tokens, given.String(), now.Add(c.age))
		if err != nil || spent != c.used || revoked != c.revoked {
			t.Errorf("%s: spent %t, revoked %t, %v", name, spent, revoked, err)
		}
	}
}

func TestWhichRequestsAreServed(t *testing.T) {
	f := newFixture(t)
	f.approve(mac1, Approval{}, ownConfig)
	at := f.locationOf(f.record(mac1))
	f.expect(http.StatusOK, "HEAD", at.url(liveimage.EFI), "")
	f.expect(http.StatusNotFound, "POST", at.url(fileConfig), `{"status":"installed"}`)
	if _, err := f.receive(at.path(liveimage.Script)); err == nil {
		t.Error("TFTP serves more than the program")
	}
	const onLink, routed = "127.0.0.2", "192.0.2.7"
	for _, c := range []struct {
		client, path string
		found        bool
	}{
		{onLink, at.path("file"), true},
		{routed, at.path("file"), false},
		{onLink, "525400000001//file", false},
		{onLink, "525400000002//file", false}, // it has no approval, and so no secret
		{onLink, "//file", false},
	} {
		if _, _, err := f.resolve(netip.MustParseAddr(c.client), c.path); (err == nil) != c.found {
			t.Errorf("%s from %s: %v", c.path, c.client, err)
		}
	}

	broken := newFixture(t, func(s *Server) {
		s.Open = func(string, liveimage.Boot) (*io.SectionReader, error) { return nil, errors.New("I/O error") }
	})
	broken.approve(mac1, Approval{}, ownConfig)
	at = broken.locationOf(broken.record(mac1))
	broken.expect(http.StatusServiceUnavailable, "GET", at.url(liveimage.EFI), "")
	if _, err := broken.receive(at.path(liveimage.EFI)); err == nil {
		t.Error("TFTP serves a file that cannot be read")
	}
}

// The operator, the clock and a second server go on while the cluster makes a token.
func TestWhichChangesWithholdAToken(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*fixture) error
		status int
	}{
		"none":      {func(*fixture) error { return nil }, http.StatusOK},
		"forgotten": {func(f *fixture) error { _, err := f.Dir.Forget(mac1); return err }, http.StatusNotFound},
		"expired":   {func(f *fixture) error { f.pass(24 * time.Hour); return nil }, http.StatusServiceUnavailable},
		"given another": {func(f *fixture) error {
			r, err := f.Dir.read(mac1)
			r.Token = "another"
			return errors.Join(err, f.Dir.write(r))
		}, http.StatusServiceUnavailable},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.approve(mac1, Approval{Join: true}, "")
			f.Cluster = func(ctx context.Context, use func(context.Context, Tokens) error) error {
				if err := c.change(f); err != nil {
					t.Error(err)
				}
				return use(ctx, f.tokens)
			}
			request, response := httptest.NewRequest("GET", f.boot(mac1)+fileConfig, nil), httptest.NewRecorder()
			request.RemoteAddr = "127.0.0.2:1234"
			f.handle(response, request)
			if response.Code != c.status {
				t.Errorf("got %d, want %d", response.Code, c.status)
			}
		})
	}
}

func TestWhichStateAReportLeavesForGood(t *testing.T) {
	for name, c := range map[string]struct {
		record
		status string
		want   State
	}{
		"installed, with its token":  {record{Host: Host{Approval: Approval{Join: true}}, Token: "t"}, installer.StatusInstalled, Installed},
		"its token has ended":        {record{Host: Host{Approval: Approval{Join: true}}}, installer.StatusInstalled, Failed},
		"it is not to join":          {record{}, installer.StatusInstalled, Installed},
		"another installation":       {record{}, installer.StatusPresent, Failed},
		"its own, after a power cut": {record{Restarts: 1}, installer.StatusPresent, Installed},
		"the installer failed":       {record{}, installer.StatusFailed, Failed},
	} {
		c.finish(installer.Report{Status: c.status})
		if got := c.stateAt(c.Expires.Add(time.Hour)); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}
