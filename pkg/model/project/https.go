package project

import (
	"crypto/sha256"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"time"

	"golang.org/x/net/idna"

	"github.com/corebox-os/corebox/pkg/model/codec"
	"github.com/corebox-os/corebox/pkg/model/labels"
)

const (
	// MaxRoutes is how many names a project may have. Each path counts.
	MaxRoutes = 32

	// ProxyGroup runs Caddy for all projects, as the service ProxyService. See docs/adr/0166-https.md.
	ProxyGroup   = "corebox-https"
	ProxyService = "caddy"
	// MaxProxies stays below the five equal certificates that Let's Encrypt issues in a week.
	MaxProxies = 3
	// ProxyAdmin is the member "admin" of each config of Caddy. Its socket is in ProxyRunDir. noded saves the config for the next start.
	ProxyAdmin  = `{"listen": "unix/` + ProxyRunDir + "/" + ProxySocket + `", "config": {"persist": false}}`
	ProxyRunDir = "/run/caddy"
	ProxySocket = "admin.sock"
	// ProxyRoots has ACME.Roots in the container.
	ProxyRoots = "/etc/acme-roots.pem"
)

// A Route leads the requests for a name to a service. Everybody can read it.
type Route struct {
	Host    string `json:"host"`
	Service string `json:"service"`
	Port    uint16 `json:"port"` // in the container
	// Upstream is the name under which that port is registered. Container is the name of the service's containers, without their numbers.
	Upstream    string `json:"upstream"`
	Container   string `json:"container"`
	Certificate string `json:"certificate,omitempty"` // the name of a secret that takes the place of ACME
	// Path is the page that shows whether the site works, as the service sees it, or "" for /. IsUnchecked says that none does.
	Path        string `json:"path,omitempty"`
	IsUnchecked bool   `json:"unchecked,omitempty"`
	SiteSettings
	// NeedsLogin keeps a route without a Login from being served, as when its domain has a password.
	NeedsLogin bool `json:"needsLogin,omitempty"`
	// Unreadable has the stored text of invalid settings. The route then has none, and its site is closed.
	Unreadable json.RawMessage `json:"unreadable,omitempty"`
	Unknown    codec.Unknown   `json:",embed"`
}

// Equal reports whether all fields are the same.
func (r Route) Equal(other Route) bool { return reflect.DeepEqual(r, other) }

// CheckHost accepts a DNS name in lower case. That keeps wildcards and Caddy's placeholders out of its config.
func CheckHost(host string) error {
	const longest = 230 // with room for a suffix
	domainLabels := strings.Split(host, ".")
	isAddress := strings.Trim(domainLabels[len(domainLabels)-1], "0123456789") == ""
	isInvalid := slices.ContainsFunc(domainLabels, func(label string) bool { return labels.CheckName(label) != nil })
	if len(host) > longest || len(domainLabels) < 2 || isAddress || isInvalid {
		return fmt.Errorf("%.80q is no name such as shop.example.com: use up to %d letters, digits, hyphens and dots, and Punycode for other letters", host, longest)
	}
	if _, err := idna.ToASCII(host); err != nil { // Caddy would refuse its whole config, which has the names of all projects
		return fmt.Errorf("%.80q has a label that begins with xn-- and is not valid Punycode", host)
	}
	return nil
}

// ACME is the account that all proxies share, so that each can respond to the challenge of another.
type ACME struct {
	Directory  string `json:"directory"`
	Roots      string `json:"roots,omitempty"` // in PEM, for the connection to the server
	AccountKey string `json:"accountKey"`      // in PEM
}

// ConfigDir is Caddy's XDG_CONFIG_HOME, relative to ProxyRunDir. With other settings, it must not resume its last config.
func (a ACME) ConfigDir() string {
	return fmt.Sprintf("saved/%.8x", sha256.Sum256([]byte(a.Directory+a.Roots+a.AccountKey)))
}

// ACME returns the settings of a ProxyService.
func (s Service) ACME() (a ACME, err error) {
	at := slices.IndexFunc(s.Files, func(f File) bool { return f.Path == "secrets/acme" })
	if at < 0 || json.Unmarshal(s.Files[at].Data, &a) != nil {
		return a, errors.New("the group " + ProxyGroup + " is not the one of 'appctl https'; give your project another name")
	}
	return a, nil
}

// ProxyReports + NODE/certificates, below layout.Runs, has a Certificate by name. The coordinator deletes it with the group.
const ProxyReports = ProxyGroup + "." + ProxyService + "/"

// A Certificate is what one proxy has for a name.
type Certificate struct {
	Expires time.Time `json:"expires,omitzero"` // zero while it has none
	Problem string    `json:"problem,omitempty"`
	// IsCutOff says that the proxy cannot connect to the node of a container, that the service does not speak HTTP,
	// or that the proxy lacks its password.
	IsCutOff bool `json:"cutOff,omitempty"`
	Revision int  `json:"revision"` // the proxy's stable revision, when the certificate was checked
	// Visit has the responses of the site.
	Visit Visit `json:"visit,omitzero"`
	Way   Way   `json:"way,omitzero"`
}

// MaxAddresses is how many of a name's addresses a proxy follows.
const MaxAddresses = 4

// A Way says whether the DNS records of a name lead to a proxy.
type Way struct {
	// Doubt is a sentence, or "" if they do. IsLost says that they do not, and IsUnclear that the cluster cannot tell.
	Doubt     string `json:"doubt,omitempty"`
	IsLost    bool   `json:"lost,omitempty"`
	IsUnclear bool   `json:"unclear,omitempty"`
	// Proven has the addresses through which the name has last led to a proxy.
	Proven []netip.Addr `json:"proven,omitempty"`
	// OfNodes has the name's addresses that belong to a node, or did until that node was removed.
	OfNodes []netip.Addr `json:"ofNodes,omitempty"`
}

// CheckCertificate takes the value of the route's secret.
func (r Route) CheckCertificate(text []byte) error {
	pair, err := tls.X509KeyPair(text, text)
	if err != nil && strings.Contains(err.Error(), "does not match") { // its other errors may quote the secret
		return errors.New("its private key does not match its first certificate")
	}
	if err != nil {
		return errors.New("it must have a certificate, its chain and its private key, in PEM")
	}
	if pair.Leaf.VerifyHostname(r.Host) != nil {
		return fmt.Errorf("its certificate is not for %s", r.Host)
	}
	if now := time.Now(); now.Before(pair.Leaf.NotBefore) || now.After(pair.Leaf.NotAfter) {
		return fmt.Errorf("its certificate is valid only from %s to %s", pair.Leaf.NotBefore.Format(time.RFC3339), pair.Leaf.NotAfter.Format(time.RFC3339))
	}
	return nil
}
