package plan

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file finds the passwords that a database will ignore. Its image reads their variables only when it sets up an empty directory.

// A databaseKind describes the images of one server.
type databaseKind struct {
	// image matches the last part of an image's name, and data the path of a volume.
	image, data *regexp.Regexp
	// hosts are the variables with which a client of such a server, such as a backup tool, is told where that is.
	hosts  []string
	logins []databaseLogin
}

// A databaseLogin is an account that an image creates. Of each list of variables, the first that is set counts.
type databaseLogin struct {
	passwords, users []string
	defaultUser      string
	// statement sets the password NEW for the user %[1]s.
	statement string
}

func databaseKinds() []databaseKind {
	return []databaseKind{{
		image: regexp.MustCompile(`^postgres(ql)?$`), data: regexp.MustCompile(`^/(var/lib|bitnami)/postgresql(/|$)`), hosts: []string{"POSTGRES_HOST", "PGHOST"},
		logins: []databaseLogin{{
			passwords: []string{"POSTGRES_PASSWORD", "POSTGRESQL_PASSWORD"}, users: []string{"POSTGRES_USER", "POSTGRESQL_USERNAME"}, defaultUser: "postgres",
			statement: `ALTER USER "%[1]s" PASSWORD 'NEW';`,
		}},
	}, {
		image: regexp.MustCompile(`^(mariadb|mysql|mysql-server|percona|percona-server)$`), data: regexp.MustCompile(`^/(var/lib/mysql|bitnami/(mariadb|mysql))(/|$)`),
		hosts: []string{"MYSQL_HOST", "MARIADB_HOST"},
		logins: []databaseLogin{{
			passwords: []string{"MARIADB_ROOT_PASSWORD", "MYSQL_ROOT_PASSWORD"}, defaultUser: "root",
			statement: `ALTER USER IF EXISTS '%[1]s'@'localhost' IDENTIFIED BY 'NEW', '%[1]s'@'%%' IDENTIFIED BY 'NEW';`,
		}, {
			passwords: []string{"MARIADB_PASSWORD", "MYSQL_PASSWORD"}, users: []string{"MARIADB_USER", "MYSQL_USER"},
			statement: `ALTER USER '%[1]s'@'%%' IDENTIFIED BY 'NEW';`,
		}},
	}, {
		image: regexp.MustCompile(`^mongo(db(-community-server)?)?$`), data: regexp.MustCompile(`^/data/db$`),
		logins: []databaseLogin{{
			passwords: []string{"MONGO_INITDB_ROOT_PASSWORD", "MONGODB_INITDB_ROOT_PASSWORD"}, users: []string{"MONGO_INITDB_ROOT_USERNAME", "MONGODB_INITDB_ROOT_USERNAME"},
			statement: `db.getSiblingDB("admin").changeUserPassword("%[1]s", "NEW")`,
		}},
	}}
}

// loginsOf returns none for a client of a database, which often has the same variables. services names all of the application.
func loginsOf(s project.Service, services []string) (all []databaseLogin) {
	if s.Once || s.Tasks().Job != nil {
		return nil
	}
	mounted, variables := s.WritableTargets(), s.Environment()
	targets := slices.Clone(mounted)
	for _, i := range s.Images {
		targets = append(targets, i.Volumes...)
	}
	namesAnother := func(host string) bool { return variables[host] != s.Name && slices.Contains(services, variables[host]) }
	for _, kind := range databaseKinds() {
		isOfKind := kind.image.MatchString(s.ImageName()) || slices.ContainsFunc(targets, kind.data.MatchString)
		isSurelyServer := kind.image.MatchString(s.ImageName()) && slices.ContainsFunc(mounted, kind.data.MatchString) // it may share its clients' env_file
		if isSurelyServer || isOfKind && !slices.ContainsFunc(kind.hosts, namesAnother) {
			all = append(all, kind.logins...)
		}
	}
	return all
}

// A password is the value of a variable, or the content of the file that the variable's _FILE form names.
type password struct {
	variable string // empty if there is no password
	text     string // if it is known
	project.FileSource
}

func (l databaseLogin) passwordOf(s project.Service) password {
	variables := s.Environment()
	for _, name := range l.passwords {
		if text := variables[name]; text != "" {
			return password{variable: name, text: text}
		}
		if file := variables[name+"_FILE"]; file != "" {
			return password{variable: name + "_FILE", FileSource: s.SourceOfFile(file)}
		}
	}
	return password{}
}

// equals takes a file with and without a line break at its end, as the images do.
func (p password) equals(other password) bool {
	isIn := func(text string, sum []byte) bool {
		plain, asLine := sha256.Sum256([]byte(text)), sha256.Sum256([]byte(text+"\n"))
		return text != "" && (bytes.Equal(plain[:], sum) || bytes.Equal(asLine[:], sum))
	}
	isSame := p.text == other.text && p.Secret == other.Secret && bytes.Equal(p.Sum, other.Sum)
	return isSame || isIn(p.text, other.Sum) || isIn(other.text, p.Sum)
}

// risk has NAME for a name that is not known, would need quoting, or would give a hidden value or a password away.
func (l databaseLogin) risk(s project.Service, earlier password) Risk {
	user, variables, p := l.defaultUser, s.Environment(), l.passwordOf(s)
	for _, name := range slices.Backward(l.users) {
		if variables[name+"_FILE"] != "" {
			user = ""
		}
		user = cmp.Or(variables[name], user)
	}
	isSecret := user == p.text || user == earlier.text || slices.Contains(project.HiddenOf("", s), user)
	if isSecret || project.CheckUser(user) != nil {
		user = "NAME"
	}
	return Risk{Kind: PasswordIgnored, Service: s.Name, Object: p.variable, Detail: fmt.Sprintf(l.statement, user)}
}

// IgnoredPasswords returns a risk for each password that a database has in one definition, and has not had in an earlier one.
// services names all services of the application.
func IgnoredPasswords(then, now project.Service, services []string) (all []Risk) {
	for _, l := range loginsOf(now, services) {
		earlier, wanted := l.passwordOf(then), l.passwordOf(now)
		if wanted.variable != "" && !wanted.equals(earlier) {
			all = append(all, l.risk(now, earlier))
		}
	}
	return all
}

// ChangedValues returns the sorted names of the variables that have another value now. It leaves out those that had one of
// some replaced passwords, also inside a URL.
func ChangedValues(then, now map[string]string, replaced []string) (names []string) {
	for name, value := range then {
		hasPassword := slices.ContainsFunc(replaced, func(password string) bool {
			return password != "" && (value == password || strings.Contains(value, ":"+password+"@"))
		})
		if present, exists := now[name]; exists && present != value && !hasPassword {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// risksOfLogins leaves a restore to package facts, which has the definitions of the snapshots.
func risksOfLogins(f Facts, i Intent, wanted Service) (all []Risk) {
	arrival, arrives := f.arrival(wanted.Name)
	for _, l := range loginsOf(wanted.Service, f.Wanted.names()) {
		p := l.passwordOf(wanted.Service)
		isRotated := p.Secret != "" && p.Secret == i.Secret && !i.KeepsValue && slices.Contains(f.Working, wanted.Name)
		differsFromOldHost := f.Old != nil && arrives && slices.Contains(f.Old.Variables[wanted.Name], p.variable)
		if isRotated || differsFromOldHost {
			all = append(all, l.risk(wanted.Service, password{}))
		}
	}
	last, existed := f.predecessorOf(wanted)
	if !existed || arrival.Origin != "" || f.StartsEmpty(wanted.Name) || !wanted.MayHaveData() {
		return all
	}
	return append(all, IgnoredPasswords(last.Service, wanted.Service, f.Wanted.names())...)
}

// predecessorOf returns the last definition of a service, or else of one that has gone and has left it its data.
func (f Facts) predecessorOf(wanted Service) (Service, bool) {
	if last, existed := f.last().Find(wanted.Name); existed {
		return last, true
	}
	return lists.Find(f.last().Services, func(last Service) bool {
		_, stays := f.Wanted.Find(last.Name)
		return !stays && overlaps(last.WrittenData(), wanted.WrittenData())
	})
}

// WayToPassword says how a database gets the password of a PasswordIgnored.
func (r Risk) WayToPassword(words advice.Words, application string) string {
	values := "the new password for NEW"
	if strings.Contains(r.Detail, "NAME") {
		values += " and the user for NAME"
	}
	const format = "open the database's client after %s, log in as its administrator, and run this with %s: %s"
	return fmt.Sprintf(format, words.OfAppctl().Quote("exec", application, r.Service), values, r.Detail)
}
