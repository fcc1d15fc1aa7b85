package netboot

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"time"

	"golang.org/x/net/netutil"

	"github.com/corebox-os/corebox/pkg/node/installer"
	"github.com/corebox-os/corebox/pkg/node/liveimage"
)

const (
	maxConnections = 512
	maxReport      = 16 << 10
	requestTimeout = 30 * time.Second
)

// serveHTTP serves until its server is closed.
func (s *Server) serveHTTP(server *http.Server, listener net.Listener) error {
	server.Handler = http.HandlerFunc(s.handle)
	server.ReadTimeout, server.IdleTimeout = requestTimeout, requestTimeout
	server.WriteTimeout = maxTransferTime
	server.MaxHeaderBytes = 8 << 10
	server.ErrorLog = log.New(io.Discard, "", 0) // clients could fill the log
	err := server.Serve(netutil.LimitListener(listener, maxConnections))
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return err
}

func (s *Server) handle(w http.ResponseWriter, r *http.Request) {
	client, _ := netip.ParseAddrPort(r.RemoteAddr) // the zero value is on no link
	host, name, err := s.resolve(client.Addr(), r.URL.Path)
	reads := r.Method == http.MethodGet || r.Method == http.MethodHead
	switch {
	case err != nil:
	case name == fileReport && r.Method == http.MethodPost:
		err = s.takeReport(w, r, host)
	case !reads || !host.boots(s.Now()):
		err = errNoFile
	case name == fileConfig:
		err = s.sendConfig(w, r, host)
	default:
		err = s.sendFile(w, r, host, name)
	}
	switch {
	case err == nil:
	case errors.Is(err, errNoFile), errors.Is(err, errNotApproved):
		http.NotFound(w, r)
	default:
		s.noteProblem(host, err)
		http.Error(w, "the boot server has a problem, which 'nodectl netboot list' shows", http.StatusServiceUnavailable)
	}
}

func (s *Server) sendFile(w http.ResponseWriter, r *http.Request, host record, name string) error {
	file, err := s.open(host, name)
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	if name == liveimage.EFI {
		w.Header().Set("Content-Type", "application/efi")
	}
	if strings.Contains(r.Header.Get("Range"), ",") {
		r.Header.Del("Range") // no client needs several
	}
	http.ServeContent(patientWriter{w, s.stallTimeout}, r, "", time.Time{}, file)
	return nil
}

func (s *Server) sendConfig(w http.ResponseWriter, r *http.Request, host record) error {
	own, err := os.ReadFile(s.Dir.hostPath(host.ID, configSuffix))
	if err != nil {
		return err
	}
	var token string
	if host.Join {
		token, err = s.tokenFor(r.Context(), host)
	}
	if err != nil {
		return err
	}
	text, err := composeConfig(host.Approval, own, token)
	if err != nil {
		return err
	}
	// This also fails if own belongs to a newer approval.
	err = s.Dir.change(host, func(r *record) error {
		if !r.boots(s.Now()) {
			return errNoFile
		}
		r.State, r.Problem = Installing, ""
		return nil
	})
	if err != nil {
		return err
	}
	if s.chatter.Allow() {
		s.logOf(host.ID).WithField("client", r.RemoteAddr).Info("sending the config")
	}
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("Content-Type", "application/octet-stream")
	http.ServeContent(patientWriter{w, s.stallTimeout}, r, "", time.Time{}, bytes.NewReader(text))
	return nil
}

func parseReport(body io.Reader) (report installer.Report, ok bool) {
	err := json.NewDecoder(io.LimitReader(body, maxReport)).Decode(&report)
	known := report.Status == installer.StatusInstalled || report.Status == installer.StatusPresent || report.Status == installer.StatusFailed
	return report, err == nil && known
}

// takeReport ends the offers to a host. The first report counts, so that it can be repeated.
func (s *Server) takeReport(w http.ResponseWriter, r *http.Request, host record) error {
	report, ok := parseReport(r.Body)
	if !ok {
		http.Error(w, "invalid report", http.StatusBadRequest)
		return nil
	}
	if !host.State.unfinished() {
		return nil
	}
	return s.Dir.change(host, func(r *record) error {
		if !r.State.unfinished() {
			return nil
		}
		r.finish(report)
		if r.State == Failed {
			s.logOf(r.ID).WithField("problem", r.Problem).Warn("failed")
		} else {
			s.logOf(r.ID).Info("installed")
		}
		return nil
	})
}

// noteProblem shows a failure on the server's side in the list, until the host's next step.
func (s *Server) noteProblem(host record, problem error) {
	if host.Problem == problem.Error() || !s.chatter.Allow() {
		return
	}
	s.logOf(host.ID).WithError(problem).Error("cannot serve the host")
	_ = s.Dir.change(host, func(r *record) error { // the log has the problem
		if r.State.unfinished() {
			r.Problem = problem.Error()
		}
		return nil
	})
}

// A patientWriter waits for a slow client, and drops one that has stalled.
type patientWriter struct {
	http.ResponseWriter
	timeout time.Duration
}

func (w patientWriter) Write(p []byte) (int, error) {
	_ = http.NewResponseController(w.ResponseWriter).SetWriteDeadline(time.Now().Add(w.timeout)) // Write reports a closed connection
	return w.ResponseWriter.Write(p)
}
