package become

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/login/session"
	"github.com/corebox-os/corebox/pkg/login/sudopolicy"
)

// A call is one caller's, whom a rule is about.
type call struct {
	db     *account.Database
	policy *sudopolicy.Policy
	caller sudopolicy.Caller
}

// warnings returns the lines and files of sudoers that are skipped.
func (c call) warnings() (text string) {
	for _, problem := range c.policy.Problems {
		if problem.IsSkipped() {
			text += problem.Error() + "\n"
		}
	}
	return text
}

// inquire answers `sudo -v` and `sudo -l`.
func (c call) inquire(r Request) (Result, error) {
	if err := c.policy.Validate(c.caller); err != nil || !r.List {
		return Result{}, err
	}
	if r.About != "" && r.About != c.caller.Name {
		if !c.policy.IsUnrestricted(c.caller) {
			return Result{}, fmt.Errorf("%s may not list the rights of others", c.caller.Name)
		}
		other, err := findUser(c.db, r.About)
		if err != nil {
			return Result{}, err
		}
		c.caller.Person = sudopolicy.PersonOf(c.db, other)
	}
	if len(r.Command) == 0 {
		return Result{Output: c.policy.List(c.caller)}, nil
	}
	request, err := c.resolve(r)
	if err != nil {
		return Result{}, err
	}
	path, ok := c.policy.Permits(request)
	if _, err := os.Stat(path); !ok || err != nil {
		return Result{Code: 1}, nil
	}
	return Result{Output: strings.Join(append([]string{path}, r.Command[1:]...), " ") + "\n"}, nil
}

// resolve looks up the user, the group and the program of a request.
func (c call) resolve(r Request) (request sudopolicy.Request, err error) {
	request = sudopolicy.Request{Caller: c.caller}
	name := cmp.Or(r.User, c.policy.DefaultTarget(c.caller))
	if r.Group != "" {
		name = cmp.Or(r.User, c.caller.Name)
		if request.Group, err = findGroup(c.db, r.Group); err != nil {
			return request, err
		}
	}
	target, err := findUser(c.db, name)
	if err != nil {
		return request, err
	}
	request.Target = sudopolicy.PersonOf(c.db, target)
	request.Command = sudopolicy.Command{Files: os.DirFS("/"), Path: filepath.Clean(target.Shell)}
	if r.InHome && isLoginShell(r.Command) && len(r.Command) > 0 {
		request.Command.Args = []string{"-c", shellLine(r.Command[len(loginWrapper()):])}
	} else if len(r.Command) > 0 {
		search := c.policy.SearchPath(c.caller, request.Target, session.Path)
		request.Command.Path, request.Command.Args = find(r.Command[0], r.Dir, search), r.Command[1:]
	}
	if r.User == "" && r.Group == "" {
		return c.policy.WithoutTarget(request), nil
	}
	return request, nil
}

// find looks a program up where root looks, not where the caller does. It returns an absolute
// path, or else the name.
func find(name, dir, search string) string {
	if strings.Contains(name, "/") {
		if !filepath.IsAbs(name) {
			name = "/" + dir + "/" + name
		}
		// Cleaning a path with .. behind a link would name another file.
		parent, base := filepath.Split(name)
		if resolved, err := filepath.EvalSymlinks(parent); err == nil && strings.Contains(parent, "/../") {
			parent = resolved
		}
		return filepath.Join(parent, base)
	}
	for _, place := range filepath.SplitList(search) {
		path := filepath.Join("/", place, name)
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() && info.Mode()&0o111 != 0 {
			return path
		}
	}
	return name
}

var errNoProgram = errors.New("no such program")

// prepare returns the command of a request that sudoers allows. It gives this process the
// command's working directory and umask.
func (c call) prepare(r Request, files []*os.File) (*exec.Cmd, error) {
	request, err := c.resolve(r)
	if err != nil {
		return nil, err
	}
	grant, err := c.policy.Decide(request)
	if err != nil {
		return nil, err
	}
	if !filepath.IsAbs(grant.Path) {
		return nil, fmt.Errorf("cannot run %s: %w", grant.Path, errNoProgram)
	}
	target := session.Person{User: request.Target.User, Groups: c.db.GroupsOf(request.Target.User)}
	cmd := &exec.Cmd{
		Path: grant.Path, Args: r.Command, Stdin: files[0], Stdout: files[1], Stderr: files[2],
		SysProcAttr: &syscall.SysProcAttr{Setsid: true, Setctty: r.OnTerminal},
	}
	if len(r.Command) == 0 || r.InHome && isLoginShell(r.Command) {
		cmd.Args = append([]string{"-" + filepath.Base(target.Shell)}, request.Command.Args...)
	} else if filepath.Base(r.Command[0]) != filepath.Base(grant.Path) {
		// The name chooses the applet, so it must be the one that sudoers has seen.
		return nil, fmt.Errorf("cannot run %s: %w", r.Command[0], errNoProgram)
	} else if strings.Contains(r.Command[0], "/") {
		// The caller's path may be a link of their own, and Python, for one, loads code from beside it.
		cmd.Args = append([]string{grant.Path}, r.Command[1:]...)
	}
	if cmd.Env, err = c.environ(r, request, grant); err != nil {
		return nil, err
	}
	if err := c.enter(r, target); err != nil {
		return nil, err
	}
	syscall.Umask(grant.Umask(r.Umask & 0o777))
	if os.Geteuid() != 0 {
		return cmd, nil
	}
	credential := &syscall.Credential{Uid: target.UID, Gid: target.GID, Groups: target.Groups}
	if request.Group != nil {
		credential.Gid, credential.Groups = request.Group.GID, append(target.Groups, request.Group.GID)
	}
	cmd.SysProcAttr.Credential = credential
	if r.OnTerminal {
		giveTerminal(files[0], c.caller.UID, target.UID)
	}
	return cmd, nil
}

func (c call) environ(r Request, request sudopolicy.Request, grant sudopolicy.Grant) ([]string, error) {
	passed, err := grant.Environ(sudopolicy.Environment{Own: r.Environ, Set: r.Set, Keep: r.KeepEnviron, SetHome: r.SetHome || r.InHome})
	if err != nil {
		return nil, err
	}
	const maxShown = 4096 // of SUDO_COMMAND, which must not make a long command line too long
	line := strings.Join(append([]string{grant.Path}, request.Command.Args...), " ")
	search := "PATH=" + grant.SearchPath(session.Path)
	return session.Merge(session.Person{User: request.Target.User}.Environ(), []string{search}, passed, sshConnection(r.Environ), []string{
		"SUDO_USER=" + c.caller.Name, "SUDO_UID=" + strconv.Itoa(int(c.caller.UID)), "SUDO_GID=" + strconv.Itoa(int(c.caller.GID)),
		"SUDO_COMMAND=" + line[:min(len(line), maxShown)],
	}), nil
}

// sshConnection tells the command which SSH session it was called from, so that nodectl can keep that session's way in.
func sshConnection(environ []string) []string {
	for _, entry := range environ {
		value, found := strings.CutPrefix(strings.TrimPrefix(entry, "SUDO_"), "SSH_CONNECTION=")
		if found && strings.Trim(value, "0123456789abcdef.: ") == "" {
			return []string{"SUDO_SSH_CONNECTION=" + value}
		}
	}
	return nil
}

// enter goes to the command's directory now, for the target may be unable to enter it. A caller
// with limited rights must be able to.
func (c call) enter(r Request, target session.Person) error {
	dir := filepath.Join("/", r.Dir)
	if r.InHome && isLoginShell(r.Command) {
		dir = target.Home
	} else if !c.policy.IsUnrestricted(c.caller) {
		if err := enterAs(c.caller.Person, dir); errors.Is(err, fs.ErrPermission) {
			return fmt.Errorf("%s cannot enter %s; change to another directory", c.caller.Name, dir)
		} else if err == nil {
			return nil
		}
		dir = "/"
	}
	if os.Chdir(dir) != nil {
		return os.Chdir("/")
	}
	return nil
}

// isLoginShell reports whether a command is one that `sudo -i` sends.
func isLoginShell(command []string) bool {
	wrapper := loginWrapper()
	isWrapped := len(command) > len(wrapper) && slices.Equal(command[:len(wrapper)], wrapper)
	return len(command) == 0 || isWrapped
}

// loginWrapper precedes the command of `sudo -i` in a request. The target's shell runs in its place.
func loginWrapper() []string { return []string{"sh", "-lc", `"$@"`, "sh"} }

// shellLine quotes words for a shell's -c. Rules see it, so it escapes as the original does, except
// that $, line ends and empty words survive.
func shellLine(words []string) string {
	var line []byte
	for _, word := range words {
		if word == "" {
			line = append(line, "''"...)
		}
		for _, c := range []byte(word) {
			isLetter := c|0x20 >= 'a' && c|0x20 <= 'z' || c >= 0x80
			switch {
			case c == '\n':
				line = append(line, "'\n'"...)
			case isLetter, strings.IndexByte("0123456789_-", c) >= 0:
				line = append(line, c)
			default:
				line = append(line, '\\', c)
			}
		}
		line = append(line, ' ')
	}
	return string(line[:len(line)-1])
}
