package survey

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/login/lockout"
)

const (
	// loginsDir has an empty file for each connection over which somebody has logged in. The kernel's
	// table alone would not do: it also has the scanners that are only trying to.
	loginsDir     = "/run/corebox/sshd/logins"
	lastLoginFile = stateDir + "/last-login.json"
)

// A Connection is one of TCP, from another host.
type Connection struct {
	From, To      netip.AddrPort
	IsEstablished bool
}

// String returns both ends, without a space.
func (c Connection) String() string { return c.From.String() + "-" + c.To.String() }

func (c Connection) isRemote() bool {
	return c.From.Addr() != c.To.Addr() && !c.From.Addr().IsLoopback()
}

// Connections reads the kernel's tables, whose format is in proc_net(5).
func Connections(root string) (all []Connection) {
	const (
		fieldLocal, fieldRemote, fieldState = 1, 2, 3
		stateEstablished                    = "01"
	)
	for _, table := range []string{"proc/net/tcp", "proc/net/tcp6"} {
		text, _ := os.ReadFile(filepath.Join(root, table)) // IPv6 may be off
		for line := range strings.Lines(string(text)) {
			fields := strings.Fields(line)
			if len(fields) <= fieldState {
				continue
			}
			c := Connection{parseEnd(fields[fieldRemote]), parseEnd(fields[fieldLocal]), fields[fieldState] == stateEstablished}
			if c.From.Port() != 0 && c.isRemote() {
				all = append(all, c)
			}
		}
	}
	return all
}

// parseEnd reads an address, as words of 32 bits in the host's order, and a port. What is neither becomes zero.
func parseEnd(text string) netip.AddrPort {
	const digits = 8
	words, number, _ := strings.Cut(text, ":")
	var bytes []byte
	for ; len(words) >= digits; words = words[digits:] {
		word, _ := strconv.ParseUint(words[:digits], 16, 32)
		bytes = binary.NativeEndian.AppendUint32(bytes, uint32(word))
	}
	address, _ := netip.AddrFromSlice(bytes)
	port, _ := strconv.ParseUint(number, 16, 16)
	return plain(netip.AddrPortFrom(address, uint16(port)))
}

func plain(end netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(end.Addr().Unmap().WithZone(""), end.Port())
}

func (c Connection) login(n *lockout.Network) lockout.Login {
	l := lockout.Login{From: c.From.Addr(), To: c.To.Addr()}
	if i, _ := n.InterfaceOf(l.To); !i.IsLocal {
		l.Interface = i.Name
	}
	return l
}

// NoteLogin is for sshd, which calls the returned function when the connection has ended.
func NoteLogin(root string, from, to netip.AddrPort) (ended func(), err error) {
	c := Connection{From: plain(from), To: plain(to)}
	file := filepath.Join(root, loginsDir, c.String())
	ended = func() { _ = os.Remove(file) } // Logins ignores a file without a connection
	if !c.isRemote() {
		return ended, nil
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return ended, err
	}
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		return ended, err
	}
	if last, _ := read[lockout.Login](root, lastLoginFile); last.From == c.From.Addr() && last.To == c.To.Addr() {
		return ended, nil
	}
	network, err := Network(root)
	if err != nil {
		return ended, err
	}
	// A login that the rules do not seem to admit, such as one from a container, would only raise a false alarm.
	last := ReadRecord(root)
	now := lockout.Node{SSHD: last.Listening, Ports: last.Ports, Firewall: loadedRules(root), Network: network}
	if login := c.login(network); now.Admits(login) {
		err = write(root, lastLoginFile, login)
	}
	return ended, err
}

// Logins returns the SSH session that this process runs in or, if it runs in none, all that are open.
// Without a network, their interfaces are not known.
func Logins(root string, network *lockout.Network) (all []lockout.Login) {
	noted, _ := os.ReadDir(filepath.Join(root, loginsDir)) // nobody may have logged in yet
	if len(noted) == 0 {
		return nil
	}
	network = cmp.Or(network, new(lockout.Network))
	own := cmp.Or(os.Getenv("SSH_CONNECTION"), os.Getenv("SUDO_SSH_CONNECTION"))
	for _, c := range Connections(root) {
		name := c.String()
		if !c.IsEstablished || !slices.ContainsFunc(noted, func(e fs.DirEntry) bool { return e.Name() == name }) {
			continue
		}
		if own == fmt.Sprint(c.From.Addr(), c.From.Port(), c.To.Addr(), c.To.Port()) {
			return []lockout.Login{c.login(network)}
		}
		all = append(all, c.login(network))
	}
	return all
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
