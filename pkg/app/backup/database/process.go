package database

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// This file reads what /proc says of a container's processes. A process may exit at any time, and then has nothing.

type process struct {
	pid  int // on the node
	exe  string
	args []string
}

func (p process) path(name string) string { return fmt.Sprintf("/proc/%d/%s", p.pid, name) }

func (p process) read(name string) string {
	text, _ := os.ReadFile(p.path(name)) // it may have exited
	return string(text)
}

func (p process) link(name string) string {
	target, _ := os.Readlink(p.path(name)) // it may have exited
	return strings.TrimSuffix(target, " (deleted)")
}

func readProcess(pid int) process {
	p := process{pid: pid}
	p.exe = p.link("exe")
	p.args = strings.Split(p.read("cmdline"), "\x00")
	return p
}

func (p process) isAlive() bool { return p.exe != "" && p.link("exe") == p.exe }

// nixWrapper matches the name that Nix gives to a program when a script takes its place, as in Supabase's images.
var nixWrapper = regexp.MustCompile(`^\.+(.+?)(?:-wrapped_*)+$`)

// program returns the name of the executable or, if that has several programs in it, of the program that runs.
func (p process) program() string {
	name := path.Base(p.exe)
	if wrapped := nixWrapper.FindStringSubmatch(name); wrapped != nil {
		return wrapped[1]
	}
	if !slices.Contains([]string{"busybox", "coreutils", "toybox"}, name) {
		return name
	}
	if path.Base(p.args[0]) != name || len(p.args) < 2 {
		return path.Base(p.args[0])
	}
	return strings.TrimPrefix(p.args[1], "--coreutils-prog-shebang=")
}

func (p process) children() (found []process) {
	lists, _ := filepath.Glob(p.path("task/*/children")) // the pattern is valid
	for _, list := range lists {
		for word := range strings.FieldsSeq(p.read(strings.TrimPrefix(list, p.path("")))) {
			if pid, err := strconv.Atoi(word); err == nil {
				found = append(found, readProcess(pid))
			}
		}
	}
	return found
}

// openFiles returns paths in the container, and names such as "socket:[123]".
func (p process) openFiles() []string {
	entries, _ := os.ReadDir(p.path("fd")) // it may have exited
	return lists.Map(entries, func(entry os.DirEntry) string { return p.link("fd/" + entry.Name()) })
}

// user returns "UID:GID" in the container's user namespace.
func (p process) user() (string, error) {
	status := p.read("status")
	uid, hasUID := innerID(status, "Uid", p.read("uid_map"))
	gid, hasGID := innerID(status, "Gid", p.read("gid_map"))
	if !hasUID || !hasGID {
		return "", errors.New("its process has exited")
	}
	return fmt.Sprintf("%d:%d", uid, gid), nil
}

// innerID translates the effective ID in a line of a process's status. See user_namespaces(7).
func innerID(status, key, mapping string) (id int64, found bool) {
	_, rest, _ := strings.Cut(status, "\n"+key+":")
	var realID, effective int64
	if _, err := fmt.Sscan(rest, &realID, &effective); err != nil {
		return 0, false
	}
	for line := range strings.Lines(mapping) {
		var inner, outer, count int64
		_, err := fmt.Sscan(line, &inner, &outer, &count)
		if err == nil && outer <= effective && effective < outer+count {
			return inner + effective - outer, true
		}
	}
	return 0, false
}

// listeners are where a process accepts connections.
type listeners struct {
	sockets []string
	ports   []netip.AddrPort // in ascending order of their numbers
}

func (l listeners) isEmpty() bool { return len(l.sockets)+len(l.ports) == 0 }

// arePublic looks only at the lowest port, because the port of MySQL's X protocol ignores the option bind-address.
func (l listeners) arePublic() bool {
	return slices.ContainsFunc(l.ports, func(a netip.AddrPort) bool { return a.Port() == l.ports[0].Port() && !a.Addr().IsLoopback() })
}

// dialable replaces the address that stands for all addresses.
func dialable(a netip.AddrPort) netip.AddrPort {
	if a.Addr().IsUnspecified() {
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), a.Port())
	}
	return a
}

// parseListeners picks a process's own from the tables of its network namespace. See proc_net(5).
func parseListeners(openFiles []string, unixTable, tcpTable string) (l listeners) {
	isOwn := func(inode string) bool { return slices.Contains(openFiles, "socket:["+inode+"]") }
	for line := range strings.Lines(unixTable) {
		const flags, inode, name, accepts = 3, 6, 7, "00010000"
		row := strings.Fields(line)
		if len(row) == name+1 && row[flags] == accepts && path.IsAbs(row[name]) && isOwn(row[inode]) {
			l.sockets = append(l.sockets, row[name])
		}
	}
	for line := range strings.Lines(tcpTable) {
		const local, state, inode, listens = 1, 3, 9, "0A"
		row := strings.Fields(line)
		if len(row) > inode && row[state] == listens && isOwn(row[inode]) {
			l.ports = append(l.ports, parseAddress(row[local]))
		}
	}
	slices.SortStableFunc(l.ports, func(a, b netip.AddrPort) int { return int(a.Port()) - int(b.Port()) })
	return l
}

// parseAddress takes the kernel's form, in which each four bytes of the address are a number of the host's byte order.
func parseAddress(text string) netip.AddrPort {
	host, port, _ := strings.Cut(text, ":")
	raw, _ := hex.DecodeString(host) // the kernel has written both
	number, _ := strconv.ParseUint(port, 16, 16)
	for word := range slices.Chunk(raw, 4) {
		binary.NativeEndian.PutUint32(word, binary.BigEndian.Uint32(word))
	}
	address, _ := netip.AddrFromSlice(raw)
	return netip.AddrPortFrom(address.Unmap(), uint16(number))
}
