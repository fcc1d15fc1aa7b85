package registry

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
)

// tls returns the settings for a host, with the certificates in its directory.
func (c *Client) tls(host string) (*tls.Config, error) {
	config := &tls.Config{InsecureSkipVerify: c.insecure(host)}
	dir := filepath.Join(c.Certs, host)
	files, err := os.ReadDir(dir)
	for _, alias := range []string{name.DefaultRegistry, "docker.io"} {
		if host == dockerHub && errors.Is(err, os.ErrNotExist) {
			dir = filepath.Join(c.Certs, alias)
			files, err = os.ReadDir(dir)
		}
	}
	if c.Certs == "" || errors.Is(err, os.ErrNotExist) {
		return config, nil
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the certificates for %s: %w", host, err)
	}
	for _, file := range files {
		switch path := filepath.Join(dir, file.Name()); filepath.Ext(path) {
		case ".crt":
			if err := addAuthority(config, path); err != nil {
				return nil, err
			}
		case ".cert":
			pair, err := tls.LoadX509KeyPair(path, strings.TrimSuffix(path, ".cert")+".key")
			if err != nil {
				return nil, fmt.Errorf("cannot use the client certificate for %s: %w", host, err)
			}
			config.Certificates = append(config.Certificates, pair)
		}
	}
	return config, nil
}

func addAuthority(config *tls.Config, path string) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if config.RootCAs == nil {
		if config.RootCAs, err = x509.SystemCertPool(); err != nil {
			config.RootCAs = x509.NewCertPool()
		}
	}
	if !config.RootCAs.AppendCertsFromPEM(data) {
		return fmt.Errorf("cannot use %s: it contains no certificate", path)
	}
	return nil
}
