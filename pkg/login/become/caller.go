package become

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"runtime"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/tty"
	"github.com/corebox-os/corebox/pkg/login/sudopolicy"
)

// IsAdministrator reports whether sudo lets a user run every command as root, as it does for the
// members of a group unless sudoers restricts them.
func IsAdministrator(root fs.FS, group string, db *account.Database, user account.User) bool {
	if user.UID != 0 && errors.Is(checkAccount(root, user.Name), errExpired) {
		return false
	}
	policy, caller := loadPolicy(root, group), describe(db, user)
	// A sandbox may hide this host's addresses. A rule for any address may then restrict, and none grants.
	anywhere := caller
	anywhere.Host.MatchesAll = caller.Host.Addresses == nil
	return policy.IsUnrestricted(caller) && policy.IsUnrestricted(anywhere)
}

func loadPolicy(root fs.FS, group string) *sudopolicy.Policy {
	host, _ := os.Hostname() // without one, no rule for a host applies
	return sudopolicy.Load(sudopolicy.Source{Root: root, Group: group, Host: host})
}

// describe returns a user as a caller on this host, now.
func describe(db *account.Database, user account.User) sudopolicy.Caller {
	caller := sudopolicy.Caller{Person: sudopolicy.PersonOf(db, user), Now: time.Now()}
	caller.Host.Name, _ = os.Hostname()
	addresses, _ := net.InterfaceAddrs() // a sandbox may hide them
	for _, address := range addresses {
		if prefix, err := netip.ParsePrefix(address.String()); err == nil && !prefix.Addr().IsLoopback() {
			caller.Host.Addresses = append(caller.Host.Addresses, prefix)
		}
	}
	return caller
}

// hasTerminal reports whether a process has a controlling terminal: proc_pid_stat(5).
func hasTerminal(pid int32) bool {
	const terminalField = 4 // after the name
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	fields := strings.Fields(string(text[strings.LastIndexByte(string(text), ')')+1:]))
	return len(fields) > terminalField && fields[terminalField] != "0"
}

// findUser takes a name, or an ID in the form #1000.
func findUser(db *account.Database, name string) (account.User, error) {
	if id, ok := parseID(name); ok {
		return db.FindUID(id)
	}
	return db.Find(name)
}

// findGroup takes a name, or an ID in the form #1000.
func findGroup(db *account.Database, name string) (*account.Group, error) {
	id, isID := parseID(name)
	for _, group := range db.Groups {
		if isID && group.GID == id || group.Name == name {
			return &group, nil
		}
	}
	return nil, fmt.Errorf("no such group: %q", name)
}

func parseID(text string) (uint32, bool) {
	digits, hasSign := strings.CutPrefix(text, "#")
	id, err := strconv.ParseUint(digits, 10, 32)
	return uint32(id), hasSign && err == nil
}

// enterAs changes the working directory with no more than a person's rights.
func enterAs(person sudopolicy.Person, dir string) error {
	if os.Geteuid() != 0 {
		return os.Chdir(dir)
	}
	groups := lists.Map(person.Groups, func(group account.Group) int { return int(group.GID) })
	enter := func() error {
		if err := unix.Setgroups(groups); err != nil {
			return err
		}
		if err := unix.Setfsgid(int(person.GID)); err != nil {
			return err
		}
		if err := unix.Setfsuid(int(person.UID)); err != nil {
			return err
		}
		return os.Chdir(dir)
	}
	result := make(chan error)
	go func() {
		runtime.LockOSThread() // for good: the thread ends with its changed identity
		result <- enter()
	}()
	return <-result
}

// giveTerminal lets the command open its terminal by name. The caller has made it, and must not
// get any other file changed this way.
func giveTerminal(line *os.File, from, to uint32) {
	var stat unix.Stat_t
	fd := int(line.Fd())
	if unix.Fstat(fd, &stat) == nil && stat.Uid == from && tty.Is(fd) {
		_ = line.Chown(int(to), -1) // most commands do without
	}
}
