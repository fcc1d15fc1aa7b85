package ingress

import (
	"crypto/x509"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestANameThatLeadsElsewhereForAYearIsNeverPaused(t *testing.T) {
	members := []member{{registry.Node{Name: "a"}, true}}
	shop := site{Route: project.Route{Host: "shop.test"}}
	for _, rotates := range []bool{false, true} {
		p := proxy{Config: Config{Node: "a"}, diagnoses: map[string]string{shop.Host: "0"}, rests: map[string]rest{}}
		now := time.Unix(1e9, 0)
		orders, waited := 0, true
		step := func(diagnosis string, leadsHere bool) {
			now = now.Add(patience)
			p.retry(t.Context(), shop, diagnosis, now)
			p.restUnless(func() bool { return leadsHere }, shop.Host, members, now)
			sites := []site{shop}
			p.holdBack(sites, members, now)
			if waited && !sites[0].waits {
				orders++
			}
			waited = sites[0].waits
		}
		for end := now.AddDate(1, 0, 0); now.Before(end) || !waited; {
			diagnosis := "0"
			if rotates {
				diagnosis = fmt.Sprint(now.Unix() / 600)
			}
			step(diagnosis, false)
		}
		require.Greater(t, orders, 300, "a node behind NAT still gets its chance")
		require.Less(t, orders, 400)

		step("at the proxy", true)
		require.False(t, waited, "a corrected record ends the wait")
	}
}

func TestAStoppedSiteOrdersNoCertificate(t *testing.T) {
	now := time.Unix(1e9, 0)
	issued := func(daysAgo int) *x509.Certificate {
		return &x509.Certificate{NotBefore: now.AddDate(0, 0, -daysAgo), NotAfter: now.AddDate(0, 0, 90-daysAgo)}
	}
	for name, c := range map[string]struct {
		leaf             *x509.Certificate
		isStopped, waits bool
	}{
		"stopped, without a certificate": {nil, true, true},
		"stopped, before a renewal":      {issued(59), true, true},
		"stopped, with a fresh one":      {issued(10), true, false},
		"running, without a certificate": {nil, false, false},
	} {
		sites := []site{{Route: project.Route{Host: "shop.test"}, isStopped: c.isStopped}}
		holdBackStopped(sites, func(string) (*x509.Certificate, error) { return c.leaf, nil }, now)
		require.Equal(t, c.waits, sites[0].waits, name)
	}
}
