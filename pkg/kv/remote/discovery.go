package remote

import (
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/kv/exitcode"
)

// Discovery finds endpoints by the SRV records of a domain: _etcd-client-ssl._tcp for
// TLS, _etcd-client._tcp without.
type Discovery struct {
	Domain   string
	Service  string // put behind the record's name, for a domain with several clusters
	Insecure bool   // take endpoints without TLS too
	// Lookup is net.LookupSRV outside of tests.
	Lookup func(service, proto, domain string) (string, []*net.SRV, error)
}

func (d *Discovery) endpoints() ([]string, error) {
	if d.Domain == "" {
		return nil, nil
	}
	lookup := d.Lookup
	if lookup == nil {
		lookup = net.LookupSRV
	}
	var endpoints []string
	var failures []string
	for _, kind := range []struct{ service, scheme string }{{"etcd-client-ssl", "https"}, {"etcd-client", "http"}} {
		if kind.scheme == "http" && !d.Insecure {
			continue
		}
		service := kind.service
		if d.Service != "" {
			service += "-" + d.Service
		}
		_, records, err := lookup(service, "tcp", d.Domain)
		if err != nil {
			failures = append(failures, err.Error())
			continue
		}
		for _, r := range records {
			host := strings.TrimSuffix(r.Target, ".")
			endpoints = append(endpoints, fmt.Sprintf("%s://%s", kind.scheme, net.JoinHostPort(host, strconv.Itoa(int(r.Port)))))
		}
	}
	if len(endpoints) == 0 {
		return nil, exitcode.Errorf(exitcode.Failure, "cannot find endpoints in the domain %s: %s", d.Domain, strings.Join(failures, "; "))
	}
	return endpoints, nil
}
