// Package survey collects the facts of a running node for package lockout, and stores what sshd notes for
// it. Its functions take the node's root directory, and ask the network namespace of the calling thread.
package survey

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/base/hostnet"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/login/lockout"
)

const lastLoginFile = stateDir + "/last-login.json"

func loginOf(c hostnet.Connection, n *hostnet.Network) lockout.Login {
	l := lockout.Login{From: c.From.Addr(), To: c.To.Addr()}
	if i, _ := n.InterfaceOf(l.To); !i.IsLocal {
		l.Interface = i.Name
	}
	return l
}

// NoteLogin is for sshd, which calls the returned function when the connection has ended.
func NoteLogin(root string, from, to netip.AddrPort) (ended func(), err error) {
	c := hostnet.NewConnection(from, to)
	if !c.IsRemote() {
		return func() {}, nil
	}
	ended, err = hostnet.NoteLogin(root, c)
	if err != nil {
		return ended, err
	}
	if last, _ := read[lockout.Login](root, lastLoginFile); last.From == c.From.Addr() && last.To == c.To.Addr() {
		return ended, nil
	}
	network, err := hostnet.Read(root)
	if err != nil {
		return ended, err
	}
	// A login that the rules do not seem to admit, such as one from a container, would only raise a false alarm.
	last := ReadRecord(root)
	now := lockout.Node{SSHD: last.Listening, Ports: last.Ports, Firewall: loadedRules(root), Network: network}
	if login := loginOf(c, network); now.Admits(login) {
		err = write(root, lastLoginFile, login)
	}
	return ended, err
}

// Logins returns hostnet.Logins with their interfaces. Without a network, those are not known.
func Logins(root string, network *hostnet.Network) []lockout.Login {
	return lists.Map(hostnet.Logins(root), func(c hostnet.Connection) lockout.Login { return loginOf(c, cmp.Or(network, new(hostnet.Network))) })
}

// LastLogin returns the last login, if there is one, for a boot after an edit that nothing has checked.
// A first boot has none: a template's belongs to whoever has built it.
func LastLogin(root string) []lockout.Login {
	if l, ok := read[lockout.Login](root, lastLoginFile); ok && !IsFirstBoot(root) {
		return []lockout.Login{l}
	}
	return nil
}

// DropLastLogin forgets the last login unless a node admits it, after a change that was checked.
func DropLastLogin(root string, n lockout.Node) error {
	l, ok := read[lockout.Login](root, lastLoginFile)
	if !ok || n.Admits(l) {
		return nil
	}
	if err := os.Remove(filepath.Join(root, lastLoginFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("cannot forget the last login: %w", err)
	}
	return nil
}
