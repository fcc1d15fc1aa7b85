package plan

import (
	"errors"
	"io/fs"
	"path"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/login/lockout"
	"github.com/corebox-os/corebox/pkg/login/sshconfig"
	"github.com/corebox-os/corebox/pkg/login/sudopolicy"
)

// Access says how an administrator can log in: root, or a user with a shell whom sudo lets do everything.
type Access struct {
	// NoSSH says why sshd would give no administrator a shell, or is nil.
	NoSSH error
	// SSHIsOff says that sshd or the network is turned off, whatever NoSSH says.
	SSHIsOff bool
	// Reach says who can connect to sshd.
	Reach lockout.Node
	// Console says that an administrator has a password.
	Console bool

	administrators sshconfig.Administrators
}

// FindAccess asks the parsers of sshd and sudo. A System lists no directories, so names has the
// paths of the files that their settings may include.
func FindAccess(system System, names []string, hostname string, now time.Time) Access {
	files := filesOf(system, names)
	db, err := account.Read(files)
	if err != nil {
		return Access{NoSSH: err, Reach: lockout.Read(files)}
	}
	secrets, _ := account.ReadSecrets(files) // without them, nobody has a password
	access := Access{SSHIsOff: isSSHOff(files), Reach: lockout.Read(files)}
	administrators := findAdministrators(files, db, hostname, now)
	access.Console = slices.ContainsFunc(administrators, func(user account.User) bool { return account.FindSecret(secrets, user.Name).HasPassword() })
	running, _ := lockout.ReadSSHD(files)
	access.administrators = sshconfig.Administrators{Config: running, Root: files, DB: db, Users: administrators, Now: now}
	settings, problems := sshconfig.Load(sshconfig.Source{Root: files})
	_, access.NoSSH = problems.Split(sshconfig.Fatal)
	if access.NoSSH == nil {
		access.NoSSH = settings.CheckAdministrators(files, db, administrators)
	}
	if access.NoSSH != nil && admitsOnlyRoot(files) {
		access.NoSSH = errors.New("/etc/nologin admits only root, who has no SSH access")
	}
	return access
}

func admitsOnlyRoot(files *plannedFiles) bool {
	_, err := files.Stat("etc/nologin")
	return err == nil
}

func findAdministrators(files *plannedFiles, db *account.Database, hostname string, now time.Time) (administrators []account.User) {
	secrets, _ := account.ReadSecrets(files) // without them, no account is closed
	policy := sudopolicy.Load(sudopolicy.Source{Root: files, Group: "wheel", Host: hostname})
	onlyRoot := admitsOnlyRoot(files)
	for _, user := range db.Users {
		caller := sudopolicy.Caller{Person: sudopolicy.PersonOf(db, user), Now: now}
		caller.Host.Name = hostname
		hasShell := !slices.Contains([]string{"nologin", "false"}, path.Base(user.Shell))
		becomesRoot := user.UID == 0 || !onlyRoot && policy.IsUnrestricted(caller)
		if hasShell && becomesRoot && !account.FindSecret(secrets, user.Name).Closed(now) {
			administrators = append(administrators, user)
		}
	}
	return administrators
}

// LostAdminKeys names the credentials with which the administrators log in over SSH, if the next Access keeps NONE of them whole.
func (a Access) LostAdminKeys(next Access) []string {
	names := lists.Map(a.administrators.LostWays(next.administrators), func(way sshconfig.Way) string { return loginBy(way).Credential() })
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

func filesOf(system System, names []string) *plannedFiles {
	p := &planner{whole: system}
	p.Applied.Written = map[string]string{}
	for _, name := range names {
		p.Applied.Written[name] = ""
	}
	return p.plannedFiles()
}

func isSSHOff(files *plannedFiles) bool {
	isMasked := func(unit string) bool {
		e, _ := files.p.whole.Lookup(unitDir + unit) // what cannot be read is no mask
		return isMask(e)
	}
	_, unitErr := files.Stat(imageUnitDir[1:] + "sshd.service")
	_, linkErr := files.Stat(unitDir[1:] + "multi-user.target.wants/sshd.service")
	isDisabled := unitErr == nil && errors.Is(linkErr, fs.ErrNotExist)
	return isDisabled || isMasked("sshd.service") || isMasked("systemd-networkd.service")
}

// Loss says why the step from one Access to the next leaves no administrator, or is nil. A password
// makes up only for SSH that is turned off on purpose: a console may be far away. Reach is for lockout.Check.
func (a Access) Loss(next Access) error {
	switch {
	case next.SSHIsOff && next.Console:
		return nil
	case next.SSHIsOff && !a.SSHIsOff && a.NoSSH == nil:
		return errors.New("sshd or the network is turned off, and none has a password for the console")
	case a.NoSSH == nil && next.NoSSH != nil:
		return next.NoSSH
	}
	hasSSH := next.NoSSH == nil && !next.SSHIsOff
	if a.Console && !next.Console && !hasSSH {
		return errors.New("none has SSH access or a password")
	}
	return nil
}
