package sshd

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/login/internal/standby"
	"github.com/corebox-os/corebox/pkg/login/lockout"
	"github.com/corebox-os/corebox/pkg/login/lockout/survey"
	"github.com/corebox-os/corebox/pkg/login/sshconfig"
)

// This file has what only a node's sshd.service does. A restart or a boot cannot be refused, so with
// files that would lock the owner out, the daemon starts with the settings of its last run.

const (
	// retryInterval is how soon refused settings are taken once their address has appeared.
	retryInterval = 2 * time.Second
	// firstBootPatience is how long the network of a first boot may take to come up.
	firstBootPatience = 2 * time.Minute

	problemFile = "/run/corebox/sshd/problem"
	checkFile   = "/run/corebox/health.d/24-sshd"
	firewallDir = "/run/corebox/firewall" // exists once rules have been loaded
)

type service struct {
	isOn         bool
	isFirstStart bool            // of a first boot
	address      string          // as for Run
	logins       []lockout.Login // at the start; their end must not let refused settings in

	listening []sshconfig.Endpoint
	refusal   error // why the files are not in force
	isWaiting bool  // for the files to pass
}

// ConfigureService is Configure for the daemon that a node's logins depend on. address is that for Run.
func (s *Server) ConfigureService(address string) (warnings []error, err error) {
	s.service = service{isOn: true, address: address, logins: survey.Logins(s.Root, nil)}
	last := survey.ReadRecord(s.Root)
	if !last.IsOfThisBoot {
		s.service.logins, s.service.isFirstStart = survey.LastLogin(s.Root), survey.IsFirstBoot(s.Root)
	}
	if len(last.Listening) == 0 && !survey.IsFirstBoot(s.Root) { // what ran before an upgrade goes on running
		return s.Configure()
	}
	warnings, err = s.loadSafely()
	if err == nil {
		return warnings, nil
	}
	earlier := s.withLastSettings(err)
	if earlier == nil {
		return warnings, err
	}
	*s = *earlier
	s.service.isWaiting = true
	return warnings, nil
}

// loadSafely is Configure, but also fails for a lockout that the last run did not have.
func (s *Server) loadSafely() (warnings []error, err error) {
	if warnings, err = s.load().Split(sshconfig.Fatal); err != nil {
		return warnings, err
	}
	last := survey.ReadRecord(s.Root)
	host := sshconfig.Host{Root: s.files(), Files: standby.New("/")}
	if isEdited := len(last.Listening) > 0 && !isSameConfig(last.Settings, s.config); isEdited && !lockout.Read(s.files()).AllowsLockout {
		if refusal := s.config.FindLockout(host); refusal != nil && last.Settings.FindLockout(host) == nil {
			return warnings, refusal
		}
	}
	endpoints := s.endpoints(s.service.address)
	if slices.Equal(endpoints, last.Listening) {
		return warnings, nil
	}
	if endpoints, err = resolved(endpoints); err != nil {
		return warnings, err
	}
	return warnings, s.checkReach(endpoints)
}

// isSameConfig spares an ordinary start a look into home directories, which can block.
func isSameConfig(a, b sshconfig.Config) bool {
	return slices.EqualFunc(a, b, func(x, y sshconfig.Directive) bool {
		return x.Key == y.Key && slices.Equal(x.Args, y.Args) && slices.Equal(x.Match, y.Match)
	})
}

// checkReach refuses endpoints to which the daemon cannot move without locking the owner out.
func (s *Server) checkReach(endpoints []sshconfig.Endpoint) error {
	before, err := survey.Running(s.Root)
	if err != nil {
		return err
	}
	if len(survey.ReadRecord(s.Root).Listening) == 0 {
		before.SSHD = nil
	}
	after := before
	after.SSHD, after.SSHDIsOff = endpoints, false
	return lockout.Check(before, after, slices.Concat(s.service.logins, survey.Logins(s.Root, before.Network)))
}

// checkPortsAreFree refuses a new port that another program has. A reload is only a signal, and could not report that.
func (s *Server) checkPortsAreFree(endpoints []sshconfig.Endpoint) error {
	running := survey.ReadRecord(s.Root)
	if !running.IsOfThisBoot {
		return nil
	}
	portOf := func(e sshconfig.Endpoint) string { return e.Address[strings.LastIndexByte(e.Address, ':')+1:] }
	for _, e := range endpoints {
		if slices.ContainsFunc(running.Listening, func(own sshconfig.Endpoint) bool { return portOf(own) == portOf(e) }) {
			continue
		}
		listener, err := listen(e, true)
		if errors.Is(err, syscall.EADDRINUSE) {
			return fmt.Errorf("another program has the port %s; choose another", portOf(e))
		}
		if err == nil {
			_ = listener.Close() // nothing was written
		}
	}
	return nil
}

// resolved replaces the host names in endpoints with their addresses.
func resolved(endpoints []sshconfig.Endpoint) (all []sshconfig.Endpoint, err error) {
	for _, e := range endpoints {
		host, port, _ := net.SplitHostPort(e.Address) // listen reports an error
		if _, err := netip.ParseAddr(host); err == nil || host == "" {
			all = append(all, e)
			continue
		}
		addresses, err := net.DefaultResolver.LookupHost(context.Background(), host)
		if err != nil {
			return nil, fmt.Errorf("cannot resolve the ListenAddress %s: %w", host, err)
		}
		for _, address := range addresses {
			all = append(all, sshconfig.Endpoint{Network: e.Network, Address: net.JoinHostPort(address, port)})
		}
	}
	return all, nil
}

// withLastSettings returns a server that runs as the last one did, or nil if there can be none. A first boot has
// no earlier run, so it keeps its valid settings, and listens on all addresses.
func (s *Server) withLastSettings(refusal error) *Server {
	last, earlier := survey.ReadRecord(s.Root), new(*s)
	earlier.service.refusal, earlier.service.isWaiting = refusal, false
	switch {
	case !s.service.isOn:
		return nil
	case len(last.Listening) > 0:
		earlier.config, earlier.service.listening = last.Settings, last.Listening
		_, missing := earlier.config.CheckFiles(s.files()).Split(sshconfig.Fatal)
		if missing != nil {
			return nil
		}
	case survey.IsFirstBoot(s.Root):
		if _, err := earlier.load().Split(sshconfig.Fatal); err != nil {
			return nil
		}
		earlier.service.listening = lists.Map(earlier.config.Global().Args("port"), func(port string) sshconfig.Endpoint {
			return sshconfig.Endpoint{Network: "tcp", Address: ":" + port}
		})
	default:
		return nil
	}
	return earlier
}

// successor returns a copy that is about to read the files.
func (s *Server) successor() *Server {
	next := new(*s)
	next.service.refusal, next.service.isWaiting = nil, false
	return next
}

// announce records the settings in force, lets the firewall follow them, and tells `nodectl health` of a refusal.
func (s *Server) announce(ctx context.Context) {
	if !s.service.isOn {
		return
	}
	last := survey.ReadRecord(s.Root)
	r := survey.Record{Settings: s.config, Listening: s.service.listening, Ports: last.Ports}
	r.WasClosed = last.MayStayClosed(s.Root) && s.isShutOut(r.Listening, nil)
	if refusal := s.service.refusal; refusal != nil {
		s.Log.WithError(refusal).Error("sshd_config is not in force")
		r.Ports = s.portsWhileRefused(r)
	}
	r.Ports = r.Moved(s.Root, r.Listening)
	s.warn("cannot record the ports for the firewall", r.Announce(s.Root))
	s.warn("the firewall has not followed the ports", s.tellFirewall(ctx, "follow-sshd"))
	s.warn("cannot update the health check", s.setProblem())
	s.warn("cannot record the settings for the next boot", r.Keep(s.Root))
}

// portsWhileRefused counts the ports of the refused files as visited if the firewall's files have moved on to
// them, so that their sources reach the ports on which the daemon stays.
func (s *Server) portsWhileRefused(r survey.Record) lockout.History {
	if !s.isShutOut(r.Listening, s.service.logins) {
		return r.Ports
	}
	return r.Moved(s.Root, lockout.Read(s.files()).SSHD)
}

// isShutOut reports whether the loaded rules keep everybody, or all of some logins, from endpoints.
func (s *Server) isShutOut(endpoints []sshconfig.Endpoint, logins []lockout.Login) bool {
	staying, _ := survey.Running(s.Root) // only the network can fail, and it may not be up anyway
	staying.SSHD, staying.SSHDIsOff, staying.Network = endpoints, false, nil
	return lockout.Check(lockout.Node{SSHD: endpoints}, staying, logins) != nil
}

func (s *Server) warn(text string, err error) {
	if err != nil {
		s.Log.WithError(err).Warn(text)
	}
}

// tellFirewall runs a verb of `nodectl firewall`, unless no rules were ever loaded.
func (s *Server) tellFirewall(ctx context.Context, verb string) error {
	if _, err := os.Stat(filepath.Join(s.Root, firewallDir)); err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if output, err := exec.CommandContext(ctx, filepath.Join(s.Root, "usr/bin/nodectl"), "firewall", verb).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, output)
	}
	return nil
}

// checkFirstBootLater has the firewall's rules compared with the network, which was not up when they were loaded.
func (s *Server) checkFirstBootLater(ctx context.Context) (cancel func()) {
	if !s.service.isOn || !s.service.isFirstStart {
		return func() {}
	}
	timer := time.AfterFunc(firstBootPatience, func() { s.warn("cannot check the firewall", s.tellFirewall(ctx, "check-first-boot")) })
	return func() { timer.Stop() }
}

// setProblem makes `nodectl health` fail while the files are not in force. The check is advisory: a reboot would not repair them.
func (s *Server) setProblem() error {
	check, problem := filepath.Join(s.Root, checkFile), filepath.Join(s.Root, problemFile)
	if s.service.refusal == nil {
		return os.RemoveAll(check)
	}
	text := fmt.Sprintf("sshd_config is not in force, because it would lock you out: %v; correct it, and run 'sudo systemctl reload sshd'\n", s.service.refusal)
	if err := os.WriteFile(problem, []byte(text), 0o644); err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(check), 0o755); err != nil {
		return err
	}
	return os.WriteFile(check, []byte("# advisory\ncat "+problemFile+"; false\n"), 0o644)
}

// noteLogin lets later changes keep a client's way in. The result is to be called when the connection has ended.
func (s *Server) noteLogin(from, to netip.AddrPort) (ended func()) {
	if !s.service.isOn {
		return func() {}
	}
	ended, err := survey.NoteLogin(s.Root, from, to)
	s.warn("cannot note the login", err)
	return ended
}
