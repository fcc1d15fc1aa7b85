// Package updateserver is the applet updateserver: an update repository, Omaha rollout
// policy and a web page on one port.
package updateserver

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/kv/tlsfile"
	"github.com/corebox-os/corebox/pkg/update/release"
	"github.com/corebox-os/corebox/pkg/update/server"
)

// Main serves until SIGINT or SIGTERM.
func Main(c *cli.Call) error {
	log := logrus.New()
	log.SetOutput(c.Err)
	config := server.Config{
		Repository: cmp.Or(os.Getenv("COREBOX_RELEASE_REPO"), "repository"),
		StateDir:   "updateserver-state", MaxNodes: server.DefaultMaxNodes, Log: log,
	}
	address := ":8080"
	var certificate tlsfile.Config
	secret := func(token *string) func(string) error {
		return func(file string) (err error) {
			*token, err = release.ReadSecret(file)
			return err
		}
	}
	o := c.Options("", "updateserver --repo /srv/repository --state /var/lib/updateserver\nupdateserver --listen :443 --tls-cert cert.pem --tls-key key.pem")
	o.ShortHelp()
	o.Value(&config.Repository, 0, "repo", "DIRECTORY", "the repository to serve (default: $COREBOX_RELEASE_REPO, or repository)")
	o.Value(&config.StateDir, 0, "state", "DIRECTORY", "where to store groups, nodes and events (default: "+config.StateDir+")")
	o.Value(&address, 0, "listen", "ADDRESS", "[host]:port to listen on (default: "+address+")")
	o.Value(&certificate.Cert, 0, "tls-cert", "FILE", "serve HTTPS with this certificate; reloaded when it changes")
	o.Value(&certificate.Key, 0, "tls-key", "FILE", "the certificate's private key")
	o.Func(secret(&config.AdminToken), 0, "admin-token-file", "FILE", "token for the page and the API, instead of a generated one")
	o.Func(secret(&config.NodeToken), 0, "node-token-file", "FILE", "token for the nodes, instead of a generated one; nodes without it then get no offers")
	o.Value(&config.MaxNodes, 0, "max-nodes", "N", fmt.Sprintf("track at most N nodes (default: %d)", config.MaxNodes))
	switch operands, err := o.Parse(); {
	case err != nil:
		return err
	case len(operands) > 0:
		return cli.Usagef("cannot use the operand %q: name the repository with --repo", operands[0])
	case config.Repository == "" || config.StateDir == "" || address == "":
		return cli.Usagef("cannot use an empty --repo, --state or --listen")
	case (certificate.Cert == "") != (certificate.Key == ""):
		return cli.Usagef("cannot serve HTTPS without both --tls-cert and --tls-key")
	case config.MaxNodes < 1:
		return cli.Usagef("cannot use --max-nodes %d: it must be at least 1", config.MaxNodes)
	}
	config.IsPrivate = config.NodeToken != ""
	var tlsConfig *tls.Config
	if certificate.Cert != "" {
		keeper, err := tlsfile.New(certificate, logrus.NewEntry(log))
		if err != nil {
			return err
		}
		tlsConfig = keeper.Server(nil)
	}
	return serve(config, address, tlsConfig)
}

func serve(config server.Config, address string, tlsConfig *tls.Config) (err error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	s, err := server.Open(config)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return fmt.Errorf("cannot listen: %w", err)
	}
	fields := logrus.Fields{"url": "http://" + listener.Addr().String()}
	if tlsConfig != nil {
		fields["url"] = "https://" + listener.Addr().String()
	}
	if config.AdminToken == "" {
		fields["admin-token-file"] = filepath.Join(config.StateDir, server.TokenFile)
	}
	if config.NodeToken == "" {
		fields["node-token-file"] = filepath.Join(config.StateDir, server.NodeTokenFile)
	}
	config.Log.WithFields(fields).Info("serving")
	return s.Serve(ctx, listener, tlsConfig)
}
