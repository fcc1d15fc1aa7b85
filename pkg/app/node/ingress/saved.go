package ingress

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path"
	"slices"

	"github.com/corebox-os/corebox/pkg/model/project"
)

const savedConfig = "/caddy/autosave.json"

// forDisk leaves the owners' keys and passwords out on a watcher, which never writes a secret to disk. A replica has them in its store.
func (p *proxy) forDisk(sites []site, members []member) []site {
	if slices.ContainsFunc(members, func(m member) bool { return m.Name == p.Node && m.Replica }) {
		return sites
	}
	return slices.DeleteFunc(slices.Clone(sites), func(s site) bool { return s.Certificate != "" || s.settings.Login.Secret != "" })
}

// saveRoutes takes the result of loading them into Caddy, and returns that or its own error.
func (p *proxy) saveRoutes(sites []site, members []member, failure error) error {
	config := render(p.forDisk(sites, members), p.account, forwardWithoutNoded, nil) // the next Caddy may be an older one
	if failure == nil {
		failure = p.caddy.save(p.account.ConfigDir(), config)
	}
	isOutdated := !bytes.Equal(config, p.caddy.saved)
	if isOutdated && slices.ContainsFunc(sites, site.asksForPassword) {
		p.forgetRoutes()
	}
	return failure
}

// forgetRoutes is for a Caddy that cannot be given the present routes. It would otherwise start with its last routes, and
// serve a site that has got a password since.
func (p *proxy) forgetRoutes() {
	root, err := os.OpenRoot(p.caddy.runDir)
	if err != nil { // Caddy has not been found
		return
	}
	defer func() { _ = root.Close() }()                  // it is only a directory
	_ = root.Remove(p.account.ConfigDir() + savedConfig) // it may be missing
	p.caddy.saved = nil
}

// save writes the config with which Caddy starts, so that it serves before noded has reached the store, and
// under a release that lacks this package. configDir is below runDir, where the container can make links.
func (c *caddy) save(configDir string, config []byte) error {
	if bytes.Equal(config, c.saved) {
		return nil
	}
	root, err := os.OpenRoot(c.runDir)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }() // it is only a directory
	if _, err := root.Lstat(configDir); err != nil {
		if err := root.RemoveAll(path.Dir(configDir)); err != nil { // the files of other accounts
			return err
		}
	}
	if err := replaceFile(root, configDir+savedConfig, config); err != nil {
		return err
	}
	c.saved = config
	return nil
}

// replaceFile may leave the earlier content after a power cut, but never a part of a file.
func replaceFile(root *os.Root, name string, content []byte) error {
	if err := root.MkdirAll(path.Dir(name), 0o700); err != nil {
		return err
	}
	next := name + ".new"
	if err := root.RemoveAll(next); err != nil {
		return err
	}
	file, err := root.OpenFile(next, os.O_WRONLY|os.O_CREATE|os.O_EXCL|os.O_SYNC, 0o600)
	if err != nil {
		return err
	}
	_, err = file.Write(content)
	if err := errors.Join(err, file.Close()); err != nil {
		return err
	}
	return root.Rename(next, name)
}

// lastCertificate returns the owner's certificate that has last worked for a route, if that is still valid.
func (p *proxy) lastCertificate(ctx context.Context, r project.Route) string {
	const maxConfig = 16 << 20
	for _, s := range p.sites {
		if r.CheckCertificate([]byte(s.pem)) == nil {
			return s.pem
		}
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	_, _ = p.caddy.find(ctx, p.Root) // configure reports that
	file, err := os.OpenInRoot(p.caddy.runDir, p.account.ConfigDir()+savedConfig)
	if err != nil {
		return ""
	}
	defer func() { _ = file.Close() }() // it was only read
	var config struct {
		Apps struct {
			TLS struct {
				Certificates struct {
					Own []struct{ Key string } `json:"load_pem"`
				}
			}
		}
	}
	_ = json.NewDecoder(io.LimitReader(file, maxConfig)).Decode(&config) // then it has none
	for _, own := range config.Apps.TLS.Certificates.Own {
		if r.CheckCertificate([]byte(own.Key)) == nil {
			return own.Key
		}
	}
	return ""
}
