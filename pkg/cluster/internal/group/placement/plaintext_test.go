package placement

import (
	"encoding/json"
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

func TestWarningOfPlaintext(t *testing.T) {
	const public, other = "203.0.113.1", "198.51.100.2"
	for name, c := range map[string]struct {
		a, b, environment        string
		published, beside, warns bool
	}{
		"public addresses":    {a: public, b: other, warns: true},
		"a public server":     {a: public, b: "10.0.0.2", warns: true},
		"a public client":     {a: "10.0.0.1", b: other, warns: true},
		"a private network":   {a: "10.0.0.1", b: "192.168.0.2"},
		"a VPN":               {a: "100.64.0.1", b: "100.127.0.2"},
		"one node":            {a: public, b: other, beside: true},
		"a port for visitors": {a: public, b: other, published: true, environment: `{"KIND":"mariadb"}`},
		"a port that is used": {a: public, b: other, published: true, environment: `{"URL":"postgres://me@db/shop"}`, warns: true},
		"public IPv6":         {a: "2001:db8::1", b: "2001:db8::2", published: true, environment: `{"HOST":"db"}`, warns: true},
		"private IPv6":        {a: "fd00::1", b: "fd00::2", published: true, environment: `{"HOST":"db"}`},
	} {
		p := Request{Services: []project.Service{
			{Name: "db", Definition: map[string]json.RawMessage{"ports": []byte(`[{"target":5432}]`)}},
			{Name: "web", Definition: map[string]json.RawMessage{"environment": []byte(c.environment)}},
		}}
		for i, address := range []string{c.a, c.b} {
			labels := registry.Labels{project.NameLabel: address}
			p.Nodes = append(p.Nodes, registry.Node{Name: address, Address: netip.MustParseAddr(address), Labels: labels})
			p.Entries = append(p.Entries, project.Entry{Placement: project.Placement{Name: p.Services[i].Name, Home: project.Home{Node: address}}})
		}
		if c.beside {
			p.Entries[1].Home = p.Entries[0].Home
		}
		if !c.published {
			p.Services[0].Claims = []string{project.PrivateClaim(5432, "tcp")}
		}
		require.Equal(t, c.warns, strings.Contains(strings.Join(p.Warnings(), "\n"), "service db gets traffic over public addresses"), name)
	}
}
