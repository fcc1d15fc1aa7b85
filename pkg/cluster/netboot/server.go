// Package netboot is the boot server of `nodectl netboot`: a proxy DHCP server, TFTP and HTTP on
// one interface, for hosts that an operator has approved. It never assigns an address. Package
// liveimage makes the files that it serves. See docs/adr/0059-network-boot.md.
package netboot

import (
	"cmp"
	"context"
	"crypto/subtle"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv4"
	"github.com/sirupsen/logrus"
	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/node/liveimage"
)

// A Server installs one version on the approved hosts of a link.
type Server struct {
	Dir          Dir
	Architecture arch.Arch
	Open         func(name string, boot liveimage.Boot) (*io.SectionReader, error)
	Cluster      Cluster
	Log          *logrus.Logger
	Now          func() time.Time

	link         *Link
	waiting      waitingList
	issuing      sync.Mutex    // held while a token is made or ended
	chatter      *rate.Limiter // of the log lines that clients can cause
	stallTimeout time.Duration // for HTTP
	interval     time.Duration // of the upkeep
}

// Serve runs until ctx ends or the link fails, and closes the link.
func (s *Server) Serve(ctx context.Context, link *Link) error {
	defer link.Close()
	s.prepare(link)
	return s.run(ctx)
}

func (s *Server) run(ctx context.Context) error {
	link := s.link
	group, ctx := errgroup.WithContext(ctx)
	var web http.Server
	group.Go(func() error { return s.serveDHCP(link.dhcp, dhcpv4.MessageTypeDiscover) })
	group.Go(func() error { return s.serveDHCP(link.pxe, dhcpv4.MessageTypeRequest) })
	group.Go(func() error { return s.serveTFTP(ctx, link.tftp) })
	group.Go(func() error { return s.serveHTTP(&web, link.http) })
	group.Go(func() error { return s.repeat(ctx, s.keepLink) })
	group.Go(func() error { return s.repeat(ctx, func() error { return s.keepTokens(ctx) }) })
	<-ctx.Done()
	_ = web.Close() // clients repeat their requests
	link.Close()
	return group.Wait()
}

func (s *Server) prepare(link *Link) {
	s.link = link
	s.waiting.hosts = s.Dir.readWaiting(link.name)
	s.chatter = rate.NewLimiter(1, 200)
	s.stallTimeout = cmp.Or(s.stallTimeout, 2*time.Minute)
	s.interval = cmp.Or(s.interval, 2*time.Second)
}

func (s *Server) repeat(ctx context.Context, step func() error) error {
	for clock.Sleep(ctx, s.interval) {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

func (s *Server) keepLink() error {
	if err := s.waiting.save(s.Dir, s.link.name); err != nil {
		s.Log.WithError(err).Error("cannot store the list of waiting hosts")
	}
	return s.link.check()
}

// keepTokens never ends the server: the cluster may come back.
func (s *Server) keepTokens(ctx context.Context) error {
	err := s.followTokens(ctx)
	if err == nil || ctx.Err() != nil {
		return nil
	}
	s.Log.WithError(err).Warn("cannot check the tokens")
	clock.Sleep(ctx, 15*s.interval)
	return nil
}

func (s *Server) logOf(id ID) *logrus.Entry { return s.Log.WithField("host", id) }

// The files that the server adds to those of the live image.
const (
	fileConfig = "config"
	fileReport = "report"
)

// errNoFile is the only refusal that clients see, so that they cannot probe for approvals.
var errNoFile = errors.New("file not found")

// A location is the directory of one host's files: ID/SECRET/.
type location struct{ origin, dir string }

func (s *Server) locationOf(host record) location {
	digits := strings.NewReplacer(":", "", "-", "").Replace(string(host.ID))
	return location{"http://" + s.link.http.Addr().String() + "/", digits + "/" + host.Secret + "/"}
}

func (l location) path(name string) string { return l.dir + name }
func (l location) url(name string) string  { return l.origin + l.dir + name }

// resolve finds the host and the file that a client's path names.
func (s *Server) resolve(client netip.Addr, path string) (host record, name string, err error) {
	digits, rest, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	secret, name, _ := strings.Cut(rest, "/")
	id, err := ParseID(digits)
	if err != nil || !s.link.has(client) {
		return record{}, "", errNoFile
	}
	host, err = s.Dir.read(id)
	if err != nil || subtle.ConstantTimeCompare([]byte(secret), []byte(host.Secret)) != 1 {
		return record{}, "", errNoFile
	}
	return host, name, nil
}

// open returns a file of the live image, with the host's kernel arguments.
func (s *Server) open(host record, name string) (*io.SectionReader, error) {
	at := s.locationOf(host)
	file, err := s.Open(name, liveimage.Boot{
		URL: at.url(""), ConfigURL: at.url(fileConfig), ReportURL: at.url(fileReport),
		Install: host.rule(), MAC: string(host.MAC),
	})
	if errors.Is(err, fs.ErrNotExist) {
		return nil, errNoFile
	}
	return file, err
}
