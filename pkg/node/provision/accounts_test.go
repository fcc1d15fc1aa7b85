package provision

import (
	"errors"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// withUsers returns a node on which a config has given keys to ann and bob, and none to cy.
func withUsers(t *testing.T) *testNode {
	n := newNode(t)
	n.must(n.boot(butane + "passwd: {users: [{name: ann, ssh_authorized_keys: [" + publicKey + " ann]}, " +
		"{name: bob, ssh_authorized_keys: [" + publicKey + " bob]}, {name: cy}]}"))
	return n
}

func (n *testNode) renameUser(from, to string) error {
	return EditAccounts(n.Root, map[string]string{from: to}, func(a *Accounts) error {
		a.Passwd.Find(from)[0] = to
		return nil
	})
}

func (n *testNode) deleteUser(name string) error {
	return EditAccounts(n.Root, nil, func(a *Accounts) error {
		a.Passwd.Delete(name)
		return nil
	})
}

func TestNoUserInheritsAnothersKeys(t *testing.T) {
	n := withUsers(t)
	n.must(n.renameUser("ann", "anna"))
	n.expect("/etc/passwd", "\nanna:", keys+"ann", "absent", keys+"anna", publicKey+" ann", keys+"bob", publicKey+" bob")
	n.must(n.deleteUser("bob"))
	n.expect(keys+"bob", "absent", keys+"anna", publicKey+" ann")

	n.write(keys+"stale", publicKey)
	n.must(n.renameUser("cy", "stale"))
	n.must(n.Boot(t.Context())) // it would roll back what is not committed
	n.expect(keys+"stale", "absent", "/etc/passwd", "\nstale:")
}

func TestRefusedEditOfAccountsChangesNothing(t *testing.T) {
	n := withUsers(t)
	unchanged, refusal := n.unchanged(), errors.New("refused")
	n.fails(EditAccounts(n.Root, nil, func(a *Accounts) error {
		a.Passwd.Delete("ann")
		return refusal
	}), "refused")
	unchanged()

	n.must(n.apply(butane+"passwd: {users: [{name: ann}]}", time.Minute))
	unchanged = n.unchanged()
	if err := n.deleteUser("ann"); !errors.Is(err, errOnTrial) {
		t.Errorf("during a trial: %v", err)
	}
	unchanged()

	n.must(n.Confirm())
	n.must(os.Remove(n.path("/etc/shadow")))
	n.fails(n.deleteUser("ann"), "/etc/shadow is not a regular file")
}

func TestEditOfAccountsExcludesOtherChanges(t *testing.T) {
	n := newNode(t)
	err := EditAccounts(n.Root, nil, func(*Accounts) error {
		other, err := os.Open(n.path(stateDir))
		n.must(err)
		defer func() { _ = other.Close() }() // it was only read
		return unix.Flock(int(other.Fd()), unix.LOCK_SH|unix.LOCK_NB)
	})
	if !errors.Is(err, unix.EWOULDBLOCK) {
		t.Errorf("a second lock gives %v", err)
	}
}

func TestANewHomeWarnsOfTheOldOne(t *testing.T) {
	n := newNode(t)
	n.must(n.boot(butane + "passwd: {users: [{name: app}]}"))
	n.write("/var/home/app/notes", "mine")
	n.must(n.apply(butane+"passwd: {users: [{name: app, home_dir: /home/app}]}", 0))
	require.NotContains(t, n.log.String(), "not moved")
	n.must(n.apply(butane+"passwd: {users: [{name: app, home_dir: /var/app}]}", 0))
	require.Contains(t, n.log.String(), "the files in /home/app are not moved to /var/app")
	n.expect("/var/home/app/notes", "<mine>", "/etc/passwd", ":/var/app:")
}

func TestAnEditOfAccountsKeepsTheLastAdministrator(t *testing.T) {
	const fieldMembers, fieldShell, fieldExpires = 3, 6, 7
	for name, edit := range map[string]func(*Accounts){
		"usermod -G":         func(a *Accounts) { a.Group.Find("wheel")[fieldMembers], a.Group.Find("sudo")[fieldMembers] = "", "" },
		"usermod -s nologin": func(a *Accounts) { a.Passwd.Find("core")[fieldShell] = "/usr/bin/nologin" },
		"usermod -s zsh":     func(a *Accounts) { a.Passwd.Find("core")[fieldShell] = "/bin/zsh" },
		"chage -E":           func(a *Accounts) { a.Shadow.Find("core")[fieldExpires] = "1" },
		"userdel":            func(a *Accounts) { a.Passwd.Delete("core") },
	} {
		t.Run(name, func(t *testing.T) {
			try := func(n *testNode) error {
				return EditAccounts(n.Root, nil, func(a *Accounts) error {
					edit(a)
					return nil
				})
			}
			n := newNode(t)
			n.must(n.boot(butane + withAdmin))
			unchanged := n.unchanged()
			require.ErrorContains(t, try(n), "no administrator could log in")
			unchanged()
			n.write(allowLockoutFile, "")
			n.must(try(n))

			n = newNode(t)
			n.must(n.boot(butane + withAdmin))
			n.write(keys+"root", publicKey)
			n.must(try(n))
		})
	}
}

func TestTheLastAdministratorMayHaveAnotherShell(t *testing.T) {
	const fieldShell, shell = 6, "/var/opt/zsh"
	n := newNode(t)
	n.must(n.boot(butane + withAdmin))
	n.write(shell, "")
	n.must(EditAccounts(n.Root, nil, func(a *Accounts) error {
		a.Passwd.Find("core")[fieldShell] = shell
		return nil
	}))
}
