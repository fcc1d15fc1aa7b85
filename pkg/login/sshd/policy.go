package sshd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/login/authorized"
	"github.com/corebox-os/corebox/pkg/login/session"
	"github.com/corebox-os/corebox/pkg/login/sshconfig"
)

// login describes a user of this connection to sshd_config.
func (c *connection) login(name string) (sshconfig.Login, error) {
	groups, err := c.server.groupsOf(name)
	return sshconfig.Login{User: name, Groups: groups, From: c.from.Addr(), To: c.to}, err
}

// permit applies what does not depend on where a key is listed, and returns the rights left.
func (a admission) permit(key ssh.PublicKey, algorithm string) (authorized.Rights, error) {
	if err := cmp.Or(checkAccount(a.person), checkKey(a.settings, key, algorithm), a.checkChroot()); err != nil {
		return authorized.Rights{}, err
	}
	return a.settings.Admit(a.login, a.person.UID == 0, a.rights)
}

func checkAccount(person session.Person) error {
	if info, err := os.Stat(person.Shell); err != nil || !info.Mode().IsRegular() || info.Mode()&0o111 == 0 {
		return fmt.Errorf("the shell %s is missing or not executable", person.Shell)
	}
	if state, _ := person.Secret.Password(time.Now()); state == account.PasswordTooOld {
		return errors.New("the account is inactive because its password has expired")
	}
	return nil
}

func checkKey(settings sshconfig.Settings, key ssh.PublicKey, algorithm string) error {
	if certificate, ok := key.(*ssh.Certificate); ok {
		if err := checkCriticalOptions(certificate.CriticalOptions); err != nil {
			return err
		}
	}
	return settings.CheckKey(key, algorithm)
}

// checkCriticalOptions rejects the malformed restrictions that the library passes over.
func checkCriticalOptions(options map[string]string) error {
	for name, value := range options {
		if value == "" {
			return fmt.Errorf("the certificate's %s is empty", name)
		}
		if name != "source-address" {
			continue
		}
		for source := range strings.SplitSeq(value, ",") {
			text, _, _ := strings.Cut(source, "/")
			if address, err := netip.ParseAddr(text); err != nil || address.Is4In6() || authorized.CheckPatterns([]string{source}) != nil {
				return fmt.Errorf("the certificate's source-address %q is malformed", source)
			}
		}
	}
	return nil
}

// checkSFTP refuses file transfers to a user whose shell would not start a server for them,
// as false, nologin and restricted shells do not. The server itself is this program, which
// need not be at a path that the user can reach; so the shell is tried with another command.
func (j *job) checkSFTP() error {
	const proof = 73 // not an exit code that a refusal has
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, j.person.Shell, "-c", fmt.Sprintf("/bin/sh -c 'exit %d'", proof))
	cmd.Env = j.person.Environ()
	var err error
	if j.onMarkedThread(func() { err = cmd.Start() }); err != nil {
		return err
	}
	if cmd.Wait() == nil || cmd.ProcessState.ExitCode() != proof {
		return fmt.Errorf("the shell %s does not run commands", j.person.Shell)
	}
	return nil
}
