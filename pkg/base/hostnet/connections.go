package hostnet

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// loginsDir has an empty file for each connection over which somebody has logged in. The kernel's
// table alone would not do: it also has the scanners that are only trying to.
const loginsDir = "/run/corebox/sshd/logins"

// A Connection is one of TCP, from another host.
type Connection struct {
	From, To      netip.AddrPort
	IsEstablished bool
}

// String returns both ends, without a space.
func (c Connection) String() string { return c.From.String() + "-" + c.To.String() }

// IsRemote reports whether the client is another host.
func (c Connection) IsRemote() bool {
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
			if c.From.Port() != 0 && c.IsRemote() {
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

// NewConnection drops the zones of the ends, and their mapping into IPv6.
func NewConnection(from, to netip.AddrPort) Connection {
	return Connection{From: plain(from), To: plain(to)}
}

// NoteLogin adds a remote connection to Logins, until the caller calls ended.
func NoteLogin(root string, c Connection) (ended func(), err error) {
	file := filepath.Join(root, loginsDir, c.String())
	ended = func() { _ = os.Remove(file) } // Logins ignores a file without a connection
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return ended, err
	}
	return ended, os.WriteFile(file, nil, 0o600)
}

// Logins returns the SSH session that this process runs in or, if it runs in none, all that are open.
func Logins(root string) (all []Connection) {
	noted, _ := os.ReadDir(filepath.Join(root, loginsDir)) // nobody may have logged in yet
	if len(noted) == 0 {
		return nil
	}
	own := cmp.Or(os.Getenv("SSH_CONNECTION"), os.Getenv("SUDO_SSH_CONNECTION"))
	for _, c := range Connections(root) {
		name := c.String()
		if !c.IsEstablished || !slices.ContainsFunc(noted, func(e fs.DirEntry) bool { return e.Name() == name }) {
			continue
		}
		if own == fmt.Sprint(c.From.Addr(), c.From.Port(), c.To.Addr(), c.To.Port()) {
			return []Connection{c}
		}
		all = append(all, c)
	}
	return all
}
