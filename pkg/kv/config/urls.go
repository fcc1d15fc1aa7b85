package config

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// URLs is a list of addresses, sorted, as http://HOST:PORT, https://HOST:PORT or
// unix://PATH; unixs is a unix socket with TLS.
type URLs []*url.URL

// Set replaces the list by the one that text holds, separated by commas.
func (u *URLs) Set(text string) error {
	*u = nil
	if text == "" {
		return nil
	}
	for one := range strings.SplitSeq(text, ",") {
		address, err := parseURL(strings.TrimSpace(one))
		if err != nil {
			return fmt.Errorf("%s: %w", one, err)
		}
		*u = append(*u, address)
	}
	slices.SortFunc(*u, func(a, b *url.URL) int { return strings.Compare(a.String(), b.String()) })
	return nil
}

func parseURL(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil {
		return nil, errors.Unwrap(err)
	}
	switch u.Scheme {
	case "unix", "unixs":
		if u.Host+u.Path == "" {
			return nil, errors.New("the socket path is missing")
		}
		return u, nil
	case "http", "https":
	default:
		return nil, errors.New("must begin with http://, https://, unix:// or unixs://")
	}
	if _, _, err := net.SplitHostPort(u.Host); err != nil {
		return nil, errors.New("must end in HOST:PORT")
	}
	if u.Path != "" {
		return nil, errors.New("must not have a path")
	}
	return u, nil
}

func (u URLs) String() string { return strings.Join(u.Strings(), ",") }

// Strings returns the addresses as text.
func (u URLs) Strings() []string {
	return lists.Map(u, (*url.URL).String)
}

func mustURLs(text string) URLs {
	var u URLs
	if err := u.Set(text); err != nil {
		panic(err)
	}
	return u
}

// ParseCluster reads members as --initial-cluster has them, NAME=URL,..., into the URLs of
// each. A member with several URLs stands there several times.
func ParseCluster(text string) (map[string][]string, error) {
	members := map[string][]string{}
	for one := range strings.SplitSeq(text, ",") {
		name, address, ok := strings.Cut(strings.TrimSpace(one), "=")
		if !ok || name == "" {
			return nil, fmt.Errorf("cannot parse the initial cluster %q: expected NAME=URL,...", text)
		}
		u, err := parseURL(address)
		if err != nil {
			return nil, fmt.Errorf("cannot parse the initial cluster: %s: %w", address, err)
		}
		members[name] = append(members[name], u.String())
	}
	for _, urls := range members {
		slices.Sort(urls)
	}
	return members, nil
}
