// Package session turns a process into somebody's: it says who may come in, gives the
// process their identity and environment, and tells them the news. login and sshd use it;
// become gives root an environment with it. Package scope below it is what keeps a session
// apart from the service that let it in.
package session

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/login/internal/standby"
)

// Path is where programs are found in every session.
const Path = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/opt/bin"

// A Person is a user with everything that a session of theirs needs.
type Person struct {
	account.User
	Groups []uint32 // all of them, the primary one first
	Secret account.Secret
}

// Files returns the files below a root directory for Find and Refusal. Accounts and sudoers
// stay readable in it when their file system has failed.
func Files(root string) fs.FS { return standby.New(root) }

// Find looks a user up in the files below root (etc/passwd, etc/group, etc/shadow).
func Find(root fs.FS, name string) (Person, error) {
	db, err := account.Read(root)
	if err != nil {
		return Person{}, err
	}
	user, err := db.Find(name)
	if err != nil {
		return Person{}, err
	}
	secrets, err := account.ReadSecrets(root)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Person{}, err
	}
	return Person{user, db.GroupsOf(user), account.FindSecret(secrets, name)}, nil
}

// Refusal says why somebody who has proved who they are may still not come in, or is nil:
// the account is closed, or the node is not open (run/nologin below root; root always may).
func (p Person) Refusal(root fs.FS, now time.Time) error {
	if p.Secret.Closed(now) {
		return errors.New("this account has expired; ask an administrator")
	}
	if p.UID == 0 {
		return nil
	}
	for _, file := range []string{"run/nologin", "etc/nologin"} {
		// A disk that has failed may be unable to say that the file is absent.
		if _, err := fs.Stat(root, file); err != nil {
			continue
		}
		text, _ := fs.ReadFile(root, file) // the reason is optional
		if reason := strings.TrimSpace(string(text)); reason != "" {
			return errors.New(reason)
		}
		return errors.New("the node is booting or shutting down; only root may log in")
	}
	return nil
}

// Environ is the environment that a session begins with.
func (p Person) Environ() []string {
	return []string{
		"HOME=" + p.Home, "SHELL=" + p.Shell, "USER=" + p.Name, "LOGNAME=" + p.Name,
		"PATH=" + Path, "LANG=C.UTF-8",
	}
}

// Harmless returns those variables of an environment that say how somebody wants to be
// spoken to. They may pass from one identity to another; nothing else may, for it could
// change what a program does.
func Harmless(environ []string) []string {
	return lists.Filter(environ, func(variable string) bool {
		name, value, ok := strings.Cut(variable, "=")
		isHarmless := strings.HasPrefix(name, "LC_") || slices.Contains([]string{"LANG", "TERM", "COLORTERM", "NO_COLOR"}, name)
		return ok && isHarmless && !strings.Contains(value, "\x00")
	})
}

// Merge puts environments together; of two values of one name, the later counts.
func Merge(environments ...[]string) []string {
	var merged []string
	at := map[string]int{}
	for _, variable := range slices.Concat(environments...) {
		name, _, _ := strings.Cut(variable, "=")
		if i, ok := at[name]; ok {
			merged[i] = variable
			continue
		}
		at[name] = len(merged)
		merged = append(merged, variable)
	}
	return merged
}

// IsDevelopment says whether this is an image for development, where the console needs no
// password: the kernel's command line (proc/cmdline below root) has the word corebox.dev.
// It is part of the signed image, so nobody adds it to a release.
func IsDevelopment(root fs.FS) bool {
	words, _ := fs.ReadFile(root, "proc/cmdline")
	return slices.Contains(strings.Fields(string(words)), "corebox.dev")
}

// Assume gives this process the identity of p for good and goes to their home directory,
// or to / when that cannot be entered.
func (p Person) Assume() error {
	gids := lists.Map(p.Groups, func(gid uint32) int { return int(gid) })
	// Only root can change its groups; anybody may stay who they are.
	if os.Geteuid() == 0 || os.Geteuid() != int(p.UID) {
		if err := syscall.Setgroups(gids); err != nil {
			return fmt.Errorf("cannot set the groups of %s: %w", p.Name, err)
		}
		if err := syscall.Setresgid(int(p.GID), int(p.GID), int(p.GID)); err != nil {
			return fmt.Errorf("cannot set group %d: %w", p.GID, err)
		}
		if err := syscall.Setresuid(int(p.UID), int(p.UID), int(p.UID)); err != nil {
			return fmt.Errorf("cannot become %s: %w", p.Name, err)
		}
	}
	if err := os.Chdir(p.Home); err != nil {
		return os.Chdir("/")
	}
	return nil
}

// Mark writes into the kernel's audit trail who this session belongs to, whoever they
// become later, and returns the number that the kernel gives the session, or 0 without
// one. It marks the calling thread, which is then locked to the goroutine: only what this
// goroutine executes or starts carries the mark.
func (p Person) Mark() (id uint32) {
	runtime.LockOSThread()
	self := "/proc/thread-self/"
	if err := os.WriteFile(self+"loginuid", []byte(strconv.Itoa(int(p.UID))), 0); err != nil {
		return 0
	}
	text, _ := os.ReadFile(self + "sessionid")
	number, _ := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 32)
	if uint32(number) == ^uint32(0) {
		return 0
	}
	return uint32(number)
}

// News is the message of the day for p: etc/motd and the files of run/motd.d and
// etc/motd.d below root; nothing when there is a .hushlogin in their home.
func (p Person) News(root fs.FS) string {
	if _, err := os.Stat(p.Home + "/.hushlogin"); err == nil {
		return ""
	}
	files := []string{"etc/motd"}
	for _, dir := range []string{"run/motd.d", "etc/motd.d"} {
		found, _ := fs.Glob(root, dir+"/*")
		files = append(files, found...)
	}
	var news strings.Builder
	for _, file := range files {
		text, _ := fs.ReadFile(root, file)
		news.Write(text)
	}
	return news.String()
}
