package agent

import (
	"testing"

	"golang.org/x/net/http/httpproxy"

	"github.com/corebox-os/corebox/pkg/update/config"
)

func TestProxies(t *testing.T) {
	for _, c := range []struct {
		settings config.Config
		env      map[string]string
		want     httpproxy.Config
	}{
		{},
		{env: map[string]string{"ALL_PROXY": "all"}, want: httpproxy.Config{HTTPProxy: "all", HTTPSProxy: "all"}},
		{
			env:  map[string]string{"all_proxy": "all", "https_proxy": "tls", "NO_PROXY": "lan"},
			want: httpproxy.Config{HTTPProxy: "all", HTTPSProxy: "tls", NoProxy: "lan"},
		},
		{
			settings: config.Config{Proxy: "set", NoProxy: "site"},
			env:      map[string]string{"ALL_PROXY": "all", "HTTP_PROXY": "plain", "no_proxy": "lan"},
			want:     httpproxy.Config{HTTPProxy: "set", HTTPSProxy: "set", NoProxy: "site"},
		},
	} {
		got := *proxies(c.settings, func(name string) string { return c.env[name] })
		if got != c.want {
			t.Errorf("with %v: %+v, want %+v", c.env, got, c.want)
		}
	}
}
