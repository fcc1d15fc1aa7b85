// Package sshd holds the applets sshd, the SSH server of a node, and sftp-server, which it
// starts for file transfers.
package sshd

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/coreos/go-systemd/v22/daemon"
	"github.com/sirupsen/logrus"
	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/login/sshd"
)

// Main runs the daemon, or the process of one of its connections.
func Main(c *cli.Call) error {
	s := &sshd.Server{
		Root: "/", HostKeys: "/var/lib/corebox/ssh",
		Log: newLog(), SFTP: []string{"sftp-server"},
	}
	address, isConnection, test, dump := "", false, false, false
	var connection []string
	addLine := func(line string) error { s.Options = append(s.Options, line); return nil }
	o := c.Options("", "sshd -t -f new_sshd_config\nsshd -T -C user=core,addr=192.0.2.7\nsshd --listen 127.0.0.1:2222 --host-keys /tmp/keys")
	o.Value(&address, 'l', "listen", "[HOST]:PORT", "listen address (default: as in sshd_config, or :22)")
	o.Flag(&test, 't', "test", "check sshd_config, and that somebody could log in with it")
	o.Flag(&dump, 'T', "dump", "check sshd_config, and print the settings in force")
	o.Value(&connection, 'C', "match", "user=U,addr=A,...", "with -T: apply the Match blocks for this user, addr, laddr and lport")
	o.Value(&s.File, 'f', "config", "FILE", "read FILE instead of sshd_config and its drop-ins")
	o.Func(addLine, 'o', "option", "KEYWORD=VALUE", "a line of sshd_config that comes before all others")
	o.Flag(new(bool), 'D', "foreground", "stay in the foreground (always the case)")
	o.Flag(new(bool), 'e', "stderr", "log to standard error (always the case)")
	o.Value(&s.HostKeys, 'k', "host-keys", "DIR", "host key directory; missing keys are generated")
	o.Value(&s.Grace, 'g', "login-grace", "TIME", "close connections that have not authenticated after this long (default: LoginGraceTime)")
	o.Value(&s.Limit, 0, "max-startups", "NUMBER", "maximum number of unauthenticated connections (default: MaxStartups)")
	o.Flag(&s.Patient, 0, "patient", "do not block addresses after repeated failures")
	o.Value(&s.Root, 0, "root", "DIR", "read etc/passwd, etc/shadow and etc/ssh below DIR")
	o.Flag(&isConnection, 'i', "connection", "serve one connection on standard input (used internally)")
	if err := o.ParseNone(); err != nil {
		return err
	}
	// A log that nobody reads any more is no reason to end anybody's session.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	if len(connection) > 0 && !dump {
		return cli.Usagef("cannot use -C without -T")
	}
	configure := s.Configure
	if test || dump {
		configure = s.Check
	} else if !isConnection && isService() {
		configure = func() ([]error, error) { return s.ConfigureService(address) }
	}
	warnings, err := configure()
	for _, warning := range warnings {
		s.Log.Warn(warning)
	}
	if err != nil {
		return fmt.Errorf("cannot use sshd_config: %w", err)
	}
	if dump {
		return printSettings(c, s, connection)
	}
	if test {
		return nil
	}
	if isConnection {
		return s.Connect(os.Stdin, os.NewFile(3, "report"))
	}
	s.Arguments = append([]string{"sshd", "--connection"}, c.Args...)

	if _, err := s.LoadHostKeys(); err != nil {
		return cli.Cannot("prepare", "the host keys", err)
	}
	if _, err := os.Stat(filepath.Join(s.Root, "run/corebox/state-lost")); err == nil {
		s.Log.Warn("the disk with the host keys is unavailable: until it is back, clients will report a changed host key")
	}
	reload := make(chan os.Signal, 1)
	signal.Notify(reload, syscall.SIGHUP)
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	return s.Run(ctx, address, reload, func(keys []ssh.Signer) {
		announce(filepath.Join(s.Root, "run/issue.d"), keys)
		daemon.SdNotify(false, daemon.SdNotifyReady)
	})
}

// isService tells the node's own daemon from another one that somebody has started.
func isService() bool {
	cgroup, _ := os.ReadFile("/proc/self/cgroup") // without it, systemd does not run
	return os.Getppid() == 1 && strings.HasSuffix(string(cgroup), "/system.slice/sshd.service\n")
}

func printSettings(c *cli.Call, s *sshd.Server, connection []string) error {
	lines, err := s.Settings(connection)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(c.Out, strings.Join(lines, "\n"))
	return err
}

// newLog leaves the time to the journal, when that is who reads.
func newLog() *logrus.Logger {
	log := logrus.New()
	log.SetFormatter(&logrus.TextFormatter{DisableColors: true, DisableTimestamp: os.Getenv("JOURNAL_STREAM") != ""})
	return log
}

// announce shows the fingerprints on the consoles, for who logs in for the first time.
func announce(dir string, keys []ssh.Signer) {
	var text strings.Builder
	for _, key := range keys {
		fmt.Fprintf(&text, "%s %s\n", key.PublicKey().Type(), ssh.FingerprintSHA256(key.PublicKey()))
	}
	if err := os.MkdirAll(dir, 0o755); err == nil {
		os.WriteFile(filepath.Join(dir, "50-sshd.issue"), []byte(text.String()), 0o644)
	}
}
