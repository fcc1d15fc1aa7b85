//go:build !client

package gitsync

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/clusterfile"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func withOS(text string) map[string]string {
	return map[string]string{clusterfile.Name: text, "base.bu": config("base", "1")}
}

func (s *site) orders() upgrades.Orders {
	orders, err := upgrades.OrdersKey.Get(s.t.Context(), s.operator)
	require.NoError(s.t, err)
	return orders
}

func (s *site) order(verb upgrades.Verb, version string) {
	digest := strings.Repeat("0", 64)
	image := upgrades.Image{Version: version, Platform: "x86-64/default", RootHash: digest}
	r := upgrades.Request{Verb: verb, Images: []upgrades.Image{image}, Terms: upgrades.Terms{Timeout: time.Hour}}
	_, err := upgrades.Submit(s.t.Context(), s.operator, r, upgrades.Caller{IsOperator: true}, func(upgrades.Orders) error { return nil })
	require.NoError(s.t, err)
}

func (s *site) release() upgrades.Order { return s.orders().Upgrades[upgrades.Release] }

func TestACommitNamesTheReleaseAndLeavesARollbackAlone(t *testing.T) {
	onSite(t, withOS("os: {version: 1, canary: 1}"), func(t *testing.T, s *site) {
		s.requireTable("base c1 applied", "corebox.yaml/os c1 applied")
		s.order(upgrades.HandOver, "2.1")
		require.Zero(t, s.release())
		s.push(withOS("os: {version: 2, canary: 1}"))
		require.Equal(t, "2.1", s.release().Version())
		require.Equal(t, 1, s.release().Strategy.Canary.Number)

		s.order(upgrades.RollBack, "")
		s.follow(func(settings *gitsource.Settings) { *settings = settings.Requesting() })
		s.push(withOS("os: {version: 2, canary: 2}"))
		require.Equal(t, 2, s.release().Strategy.Canary.Number)
		require.True(t, s.release().GoesBack)
	})
}

func TestAnOlderVersionNeedsConsent(t *testing.T) {
	onSite(t, withOS("os: {version: 2}"), func(t *testing.T, s *site) {
		s.order(upgrades.HandOver, "2")
		s.store.Put(layout.Live+"n1", registry.Live.At("n1").Encode(registry.Status{Version: "2", Compose: project.OwnAbility}), 0)
		s.push(withOS("os: {version: 1}"))
		require.Equal(t, gitsource.NeedsConsent, s.state().Results[clusterfile.OSSection].Outcome)
		require.Equal(t, "2", s.orders().Declared.Version)
		s.approve(s.snapshot().Dossiers[clusterfile.OSSection].ApprovalCode(clusterfile.OSSection))
		s.requireTable("base c1 applied", "corebox.yaml/os c2 applied")
		require.True(t, s.release().GoesBack)
	})
}

func TestNoReleaseWaitsForACommitThatCannotCome(t *testing.T) {
	for name, end := range map[string]func(*site){
		"no os":   func(s *site) { s.push(withOS("groups: [{path: base.bu}]")) },
		"no file": func(s *site) { s.push(withOS("")) },
		"another repository": func(s *site) {
			s.commit("ann", withOS(""))
			s.follow(func(settings *gitsource.Settings) { settings.URL += "2" })
			s.push(nil)
		},
		"--off": func(s *site) {
			effects, err := s.snapshot().End(s.t.Context(), s.operator)
			require.NoError(s.t, err)
			require.Contains(s.t, effects, "the cluster rolls out 2")
		},
	} {
		onSite(t, withOS("os: {version: 1}"), func(t *testing.T, s *site) {
			s.order(upgrades.HandOver, "2")
			require.Zero(t, s.release(), name)
			end(s)
			require.Equal(t, "2", s.release().Version(), name)
			require.Zero(t, s.orders().Declared, name)
		})
	}
}

func TestTheVersionOfAnotherDirectoryStays(t *testing.T) {
	onSite(t, withOS(""), func(t *testing.T, s *site) {
		require.NoError(t, upgrades.OrdersKey.Set(t.Context(), s.operator, upgrades.Orders{Declared: upgrades.Declaration{Version: "1", Origin: "other"}}))
		s.push(nil)
		_, err := s.snapshot().End(t.Context(), s.operator)
		require.NoError(t, err)
		require.Equal(t, "1", s.orders().Declared.Version)
	})
}
