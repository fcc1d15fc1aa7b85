package facts

import (
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file says where an application differs from the origin of whose data it gets a copy.

func (r *restoration) noteDifferences(sources []source) {
	for _, name := range r.origin.WithBackups() {
		if r.Catalog.InEffect(r.From).Digest != "" && !slices.Contains(r.restorable(), name) {
			r.notef("service %s has data only in %s, which is not copied", name, r.From)
		}
	}
	for _, s := range r.project.Services {
		if len(s.WrittenData()) > 0 && !slices.Contains(r.arriving(), s.Name) {
			r.notef("service %s gets no copy, so its own data stays as it is, and may not fit the rest", s.Name)
		}
		at := slices.IndexFunc(sources, func(from source) bool { return from.service == s.Name })
		theirs, isKnown := sources[max(0, at)].recorded(s.Name)
		if !isKnown {
			continue
		}
		if theirs.ImageDigest() != s.ImageDigest() {
			const format = "service %s keeps its image %s, and %s had another (%s); an earlier version may not read that data, nor a later major version the files of a database"
			r.notef(format, s.Name, s.Images[0].Name, r.From, theirs.Images[0].Name)
		}
		accounts, others := differingVariables(s, theirs)
		switch {
		case len(accounts) == 0:
		case at < 0: // it is a client
			others = append(others, accounts...)
		case sources[at].Tag(transfer.DumpTag) != "":
			r.notef("the database of service %s gets the user, the passwords and the name of its own variables; other accounts keep the passwords of %s", s.Name, r.From)
		default:
			const format = "%s: service %s has other values of %s than %s, and they do not change the accounts in its copy, which is no dump that a node has taken; " +
				"a client that uses them may not log in until you set them in the database, or take the values of %[4]s"
			r.warnf(format, r.group, s.Name, strings.Join(accounts, ", "), r.From)
		}
		if len(others) > 0 {
			const format = "service %s has other values of %s than %s; if one is a key that encrypts data, or a password that this service has stored, the copy needs the value of %[3]s"
			r.notef(format, s.Name, strings.Join(others, ", "), r.From)
		}
	}
}

// differingVariables returns apart the variables that set up a SQL server's accounts. They have defaults, so a missing variable counts too.
func differingVariables(ours, theirs project.Service) (accounts, others []string) {
	now, then := valuesOf(ours), valuesOf(theirs)
	both := maps.Clone(now)
	maps.Copy(both, then)
	for _, name := range slices.Sorted(maps.Keys(both)) {
		switch {
		case now[name] == then[name]:
		case setsUpAccount(name):
			accounts = append(accounts, name)
		case now[name] != "" && then[name] != "":
			others = append(others, name)
		}
	}
	return accounts, others
}

func setsUpAccount(variable string) bool {
	engine, rest, _ := strings.Cut(strings.TrimSuffix(variable, "_FILE"), "_")
	isOfServer := slices.Contains([]string{"POSTGRES", "MARIADB", "MYSQL"}, engine)
	return isOfServer && slices.Contains([]string{"USER", "PASSWORD", "ROOT_PASSWORD", "DB", "DATABASE"}, rest)
}
