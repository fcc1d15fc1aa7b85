package daemonconfig

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// TLS configures the TCP listeners.
type TLS struct {
	Enabled, Verify bool
	CA, Cert, Key   string // files

	verifyGiven bool
}

func (t *TLS) setVerify(verify bool) { t.Verify, t.verifyGiven = verify, true }

// Secure puts TLS, if it is enabled, on every TCP listener in place. That includes those that
// systemd has passed.
func (t *TLS) Secure(listeners []net.Listener) error {
	for i, listener := range listeners {
		if _, ok := listener.(*net.TCPListener); !ok || !t.Enabled {
			continue
		}
		config, err := t.server()
		if err != nil {
			return err
		}
		listeners[i] = tls.NewListener(listener, config)
	}
	return nil
}

// server reads the certificates.
func (t *TLS) server() (*tls.Config, error) {
	if t.Cert == "" || t.Key == "" {
		return nil, errors.New("TLS needs tlscert and tlskey")
	}
	pair, err := tls.LoadX509KeyPair(t.Cert, t.Key)
	if err != nil {
		return nil, fmt.Errorf("cannot use tlscert and tlskey: %w", err)
	}
	config := &tls.Config{Certificates: []tls.Certificate{pair}}
	if !t.Verify {
		return config, nil
	}
	if t.CA == "" {
		return nil, errors.New("cannot verify clients without tlscacert: set it, or set tlsverify to false to admit any client")
	}
	ca, err := os.ReadFile(t.CA)
	if err != nil {
		return nil, fmt.Errorf("cannot read tlscacert: %w", err)
	}
	config.ClientCAs, config.ClientAuth = x509.NewCertPool(), tls.RequireAndVerifyClientCert
	if !config.ClientCAs.AppendCertsFromPEM(ca) {
		return nil, fmt.Errorf("cannot use tlscacert: %s contains no certificate", t.CA)
	}
	return config, nil
}

// hosts completes the addresses of a daemon.json as dockerd does. Above all, tcp://:2375 is on
// loopback there, whereas the flag means all interfaces.
func hosts() decoder {
	return decodeAs("a list of strings", func(addresses []string) []string { return lists.Map(addresses, completeHost) })
}

func completeHost(address string) string {
	if address == "unix://" {
		return "unix:///run/docker.sock"
	}
	rest, ok := strings.CutPrefix(address, "tcp://")
	if !ok {
		return address
	}
	host, port, err := net.SplitHostPort(rest)
	if err != nil {
		host = strings.Trim(rest, "[]")
	}
	return "tcp://" + net.JoinHostPort(cmp.Or(host, "localhost"), cmp.Or(port, "2375"))
}

func (c *Config) addHost(address string) error {
	address = strings.TrimPrefix(address, "=") // of -H=ADDRESS
	if host, port, err := net.SplitHostPort(address); err == nil && !strings.Contains(address, "/") {
		if _, err := strconv.ParseUint(port, 10, 16); err == nil {
			address = "tcp://" + net.JoinHostPort(cmp.Or(host, "localhost"), port)
		}
	}
	scheme, rest, ok := strings.Cut(address, "://")
	if !ok || rest == "" && scheme != "fd" {
		return errors.New("it has the form unix://PATH, tcp://HOST:PORT or fd://")
	}
	c.Hosts = lists.AppendNew(c.Hosts, address)
	return nil
}

// settleTLS follows dockerd, where tlsverify enables TLS whatever its value, and defaults to the value of tls.
// Only the flag --tls does not verify by itself.
func (c *Config) settleTLS() {
	if t := &c.TLS; t.verifyGiven {
		t.Enabled = true
	} else if !slices.Contains(c.flagged, "tls") {
		t.Verify = t.Enabled
	}
}

// OpenHosts returns the addresses beyond loopback at which boxd would serve anybody.
func (c *Config) OpenHosts() (open []string) {
	c.settleTLS()
	for _, address := range c.Hosts {
		rest, isTCP := strings.CutPrefix(address, "tcp://")
		host, _, _ := net.SplitHostPort(rest) // boxd refuses what is malformed
		isLoopback := host == "localhost" || net.ParseIP(host).IsLoopback()
		if isTCP && !isLoopback && !c.TLS.Verify {
			open = append(open, address)
		}
	}
	return open
}

// checkListeners settles who may connect.
func (c *Config) checkListeners() error {
	c.settleTLS()
	t := &c.TLS
	if !t.Verify && t.CA != "" {
		c.warn("tlscacert is ignored without tlsverify: clients are not authenticated")
	} else if !t.Enabled && t.Cert+t.Key != "" {
		c.warn("tlscert and tlskey are ignored without tls or tlsverify")
	}
	if c.Group != "" && c.Group != "docker" && slices.Contains(c.Hosts, "fd://") {
		c.warn("group is ignored for the sockets that systemd passes: set SocketGroup= in boxd.socket")
	}
	for _, address := range c.Hosts {
		switch scheme, _, _ := strings.Cut(address, "://"); {
		case scheme == "unix", scheme == "fd":
			continue
		case scheme != "tcp":
			return fmt.Errorf("cannot listen on %s: use unix://, tcp:// or fd://", address)
		case !t.Verify:
			url := strings.Replace(address, "tcp", "http", 1)
			if t.Enabled {
				url = strings.Replace(address, "tcp", "https", 1)
			}
			c.warn("%s has no authentication. Access to the remote API is equivalent to root access on the host; set tlsverify", url) // dockerd's words
		}
		if t.Enabled {
			if _, err := t.server(); err != nil {
				return fmt.Errorf("cannot listen on %s: %w", address, err)
			}
		}
	}
	return nil
}
