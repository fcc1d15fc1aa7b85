package remote

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/kv/exitcode"
)

func TestUser(t *testing.T) {
	ask := func(string) (string, error) { return "asked", nil }
	for _, test := range []struct {
		options Options
		want    string
	}{
		{Options{}, "nobody"},
		{Options{User: "root:a:b"}, "root/a:b/"},
		{Options{User: "root:x", Password: "y"}, "root:x/y/"},
		{Options{User: "root", Ask: ask}, "root/asked/"},
		{Options{User: "root", Token: "jwt"}, "//jwt"},
		{Options{User: "root"}, "no password for the user root: pass --user root:PASSWORD"},
	} {
		spec, err := test.options.Spec()
		got := "nobody"
		if err != nil {
			got = err.Error()
		} else if spec.Auth != nil {
			got = fmt.Sprintf("%s/%s/%s", spec.Auth.Username, spec.Auth.Password, spec.Auth.Token)
		}
		if got != test.want {
			t.Errorf("%+v: %s, want %s", test.options, got, test.want)
		}
	}
}

func TestDiscovery(t *testing.T) {
	records := map[string][]*net.SRV{
		"etcd-client":        {{Target: "a.example.com.", Port: 2379}},
		"etcd-client-ssl":    {{Target: "b.example.com", Port: 2379}, {Target: "c.example.com.", Port: 1}},
		"etcd-client-ssl-eu": {{Target: "d.example.com.", Port: 2379}},
	}
	lookup := func(service, proto, domain string) (string, []*net.SRV, error) {
		if found := records[service]; proto == "tcp" && domain == "example.com" && found != nil {
			return "", found, nil
		}
		return "", nil, errors.New("no such record")
	}
	for _, test := range []struct {
		Discovery
		want string
	}{
		{Discovery{}, "127.0.0.1:2379"},
		{Discovery{Domain: "example.com", Insecure: true}, "https://b.example.com:2379 https://c.example.com:1 http://a.example.com:2379"},
		{Discovery{Domain: "example.com"}, "https://b.example.com:2379 https://c.example.com:1"},
		{Discovery{Domain: "example.com", Service: "eu"}, "https://d.example.com:2379"},
		{Discovery{Domain: "example.org"}, "cannot find endpoints in the domain example.org: no such record"},
	} {
		test.Lookup = lookup
		o := Options{Discovery: test.Discovery, Endpoints: []string{" 127.0.0.1:2379"}}
		spec, err := o.Spec()
		got := ""
		if err != nil {
			got = err.Error()
		} else {
			got = strings.Join(spec.Endpoints, " ")
		}
		if got != test.want {
			t.Errorf("%+v: %s, want %s", test.Discovery, got, test.want)
		}
	}
}

func TestDialWithWrongFiles(t *testing.T) {
	o := Options{Endpoints: []string{"https://127.0.0.1:1"}, Cert: "/missing", Key: "/missing"}
	if _, err := o.Dial(); exitcode.Code(err) != exitcode.BadArgs || !strings.Contains(err.Error(), "/missing") {
		t.Errorf("%v, exit code %d", err, exitcode.Code(err))
	}
}
