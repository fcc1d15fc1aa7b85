package sshd

import (
	"context"
	"io/fs"
	"os"
	"time"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/login/internal/standby"
	"github.com/corebox-os/corebox/pkg/login/sshconfig"
	"github.com/corebox-os/corebox/pkg/login/sshconfig/revocation"
	"github.com/corebox-os/corebox/pkg/login/sudopolicy"
)

// standbyInterval is how long a changed file may be without a copy. Should STATE fail in that
// time, the file counts as unreadable.
const standbyInterval = 5 * time.Second

// files are those below Root, or their standby copies.
func (s *Server) files() standby.FS { return standby.New(s.Root) }

// keepStandby keeps the standby copies current until ctx ends. It looks for changes at
// intervals, and whenever somebody has logged in.
func (l *lobby) keepStandby(ctx context.Context) {
	s := l.current()
	keeper := standby.NewKeeper(s.Root)
	defer keeper.Close()
	ticker := time.NewTicker(standbyInterval)
	defer ticker.Stop()
	reported := ""
	for {
		if now := l.current(); now != s || !keeper.IsCurrent() {
			s = now
			err := keeper.Refresh(s.readLoginFiles)
			if err != nil && err.Error() != reported {
				reported = err.Error()
				s.Log.WithError(err).Warn("cannot keep standby copies; logins may fail if STATE does")
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		case <-l.loggedIn:
		}
	}
}

// readLoginFiles reads all that sshd needs to start, and that sshd and sudo need to admit
// anybody. Those who use the files report what is wrong with them.
func (s *Server) readLoginFiles(files standby.FS) {
	_, _ = readHostKeys(files, s.HostKeys, sshconfig.GeneratedHostKeys())
	sshconfig.Load(sshconfig.Source{Root: files})
	_, _ = account.ReadSecrets(files)
	_, _ = fs.ReadFile(files, "etc/nologin")
	_, _ = fs.ReadFile(files, sshconfig.Below(revocation.ClusterFile))
	host, _ := os.Hostname()
	sudopolicy.Load(sudopolicy.Source{Root: files, Host: host})
	db, err := account.Read(files)
	if err != nil {
		return
	}
	// Match blocks may choose other files for some logins, and the defaults hold for the rest.
	every := func(key string) []string { return append(s.config.Every(key), sshconfig.Settings{}.Args(key)...) }
	for _, key := range []string{"hostkey", "hostcertificate", "trustedusercakeys", "revokedkeys", "banner"} {
		for _, name := range every(key) {
			_, _ = fs.ReadFile(files, sshconfig.Below(name))
		}
	}
	for _, user := range db.Users {
		for _, name := range append(every("authorizedkeysfile"), s.config.Every("authorizedprincipalsfile")...) {
			_, _, _ = files.ReadPath(sshconfig.UserPath(user, name), maxKeyFile)
		}
		_, _ = fs.ReadFile(files, sshconfig.SystemKeyFiles(user)[0])
	}
}
