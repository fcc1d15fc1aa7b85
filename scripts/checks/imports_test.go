package checks

import (
	"io/fs"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// order has the directories of pkg. Each imports only those on the lines below its own.
const order = `testbed
noded
kubernetes vm fleet
app
control git
cluster
node
update
boot kv box login tools
model
disk
base`

func inPkg(names string) (dirs []string) {
	for name := range strings.FieldsSeq(names) {
		dirs = append(dirs, "pkg/"+name)
	}
	return dirs
}

// place returns the subsystem of a directory and its line in the order, or "" if it is in none.
func place(dir string) (subsystem string, line int) {
	for line, names := range strings.Split(order, "\n") {
		for _, subsystem := range inPkg(names) {
			if within(dir, subsystem) {
				return subsystem, line
			}
		}
	}
	return "", 0
}

// A rule forbids the packages within from, but not those within exempt, to import those within to, unless they are within except.
type rule struct {
	from, exempt, to, except []string
	reason                   string
}

// rules forbid imports that the order would allow.
func rules() []rule {
	const reconcile, backup = "app/reconcile", "app/backup"
	below := func(dir, names string) (dirs []string) {
		for name := range strings.FieldsSeq(names) {
			dirs = append(dirs, "pkg/"+dir+"/"+name)
		}
		return dirs
	}
	inHelper := below("app", "helper backup reconcile composefile")
	forAllSides := below(backup, "backupset restic savedcluster transfer clustersaver expiry")
	return []rule{
		{from: []string{"pkg"}, to: []string{"applets", "scripts"},
			reason: "pkg is a library; applets and scripts are its callers"},
		{from: []string{"applets"}, to: []string{"scripts"},
			reason: "scripts build and test the binary and are no part of it"},
		{from: inPkg("noded kubernetes vm fleet app control git cluster node update boot kv box login tools model disk"),
			to:     []string{"github.com/urfave/cli/v2", "github.com/pborman/getopt/v2"},
			reason: "applets parse options; packages take values, readers and writers"},
		{from: inPkg("login"), to: inPkg("disk"),
			reason: "logins must work when the rest of the node does not, and they handle untrusted input as root"},
		{from: inPkg("tools"), to: inPkg("model disk"),
			reason: "tools start before the daemons' libraries are initialised (docs/adr/0001-tables.md)"},
		{from: inPkg("update"), to: inPkg("tools login"),
			reason: "a daemon has no terminal and no login session; move shared code to base"},
		{from: inPkg("box"), to: []string{"go.etcd.io/etcd"},
			reason: "containers keep running without a quorum"},
		{from: inPkg("box/image"), to: inPkg("box"), except: below("box", "image internal/recorddb internal/squashfs"),
			reason: "the engine is built on the image store"},
		{from: inPkg("update"), to: inPkg("box kv"), except: append(below("kv", "config remote quorum"), below("box", "entrance httpprobe projectdir")...),
			reason: "the updater must be able to replace a broken engine or store, so it is only their client"},
		{from: inPkg("node/plan"), to: inPkg("update"), except: inPkg("update/config"),
			reason: "checking a config needs the parsers, and not the daemons"},
		{from: below(reconcile, "spec decide health execute"),
			to: slices.Concat(below(reconcile, "observe shipping"), inPkg("base/atomicfile app/census"),
				[]string{"os", "syscall", "golang.org/x/sys", "github.com/moby/moby/client", "github.com/docker"}),
			reason: "these reach a node only through execute.Host, so that a model can stand for it"},
		{from: below(reconcile, "observe shipping"), to: below(reconcile, "decide health"),
			reason: "what collects facts or writes files decides nothing"},
		{from: inPkg(reconcile), to: inPkg(backup), except: below(backup, "treecopy dbfile containerfs"),
			reason: "a backup is built on the node's planner, which shares only the helpers for files with it"},
		{from: below(backup, "internal/policy restic backupset"), except: forAllSides,
			to:     slices.Concat(inHelper, []string{"os", "net/http", "go.etcd.io/etcd", "github.com/moby/moby/client"}),
			reason: "what is due, what is kept and what restic's output means are pure functions"},
		{from: below(backup, "internal/repository"), to: below(backup, "save schedule internal/clusterrepo internal/restore internal/policy"),
			reason: "the client of restic decides nothing, and records nothing in the store"},
		{from: inPkg("app/composefile"), to: inPkg(reconcile + " " + backup),
			reason: "the reader also runs on a workstation, which has no containers and no data"},
		{from: below("app", "client/plan client/succession store/judge"),
			to:     append(below("app", "client/catalog client/facts client/run client/nodeapi store/records"), "os", "net/http", "go.etcd.io/etcd"),
			reason: "a plan and a verdict are pure functions of facts (docs/adr/0167-one-way-for-every-verb.md)"},
		{from: inPkg("app/client/facts"), to: append(inPkg("app/client/nodeapi cluster/local"), "net/http", "go.etcd.io/etcd"),
			reason: "facts reach the store and the nodes only through a catalog and package view, which cannot change an application"},
		{from: []string{"pkg"}, exempt: inHelper, to: inHelper, except: forAllSides,
			reason: "what changes a node's containers and data runs only in the helper process"},
		{from: []string{"applets"}, to: inHelper, except: append(inPkg("app/helper"), forAllSides...),
			reason: "package helper is the only way into the helper process"},
		{from: forAllSides, to: inHelper, except: forAllSides,
			reason: "noded and the commands import these packages about backups"},
		{from: below("app", "backup reconcile composefile"), to: inPkg("app/helper"),
			reason: "package helper has the verbs, which call the others"},
		{from: append(inPkg("app/store"), inHelper...), to: below("app", "client replica node"),
			reason: "all sides import the packages in store and start the helper process, so those import no side"},
		{from: inPkg("app/client"), to: below("app", "replica node"),
			reason: "the workstation reaches nodes and the coordinator only through the store and package nodeapi"},
		{from: inPkg("app/node"), to: below("app", "client replica"),
			reason: "a node shares only the packages in store with the other sides"},
		{from: inPkg("app/replica fleet"), to: inPkg("app/node"),
			reason: "a replica reaches the nodes only through the store"},
		{from: inPkg("app/replica fleet/coordinator"), to: inPkg("app/client"),
			reason: "on a replica, only automatic updates, upgrades and commits act as clients"},
		{from: []string{"pkg", "applets"}, exempt: inPkg("app/helper git/checkout"), to: append(inPkg("git/checkout"), "github.com/go-git"),
			reason: "only the helper process initialises go-git (docs/adr/0252-go-git-reads-packs.md)"},
		{from: inPkg("boot"), to: inPkg("model"),
			reason: "init is in the initramfs, which stays small (docs/adr/0006-small-init.md)"},
	}
}

// broken returns the reasons why the package in dir must not import another.
func broken(rules []rule, dir, imported string) (reasons []string) {
	imported = strings.TrimPrefix(imported, module+"/")
	from, fromLine := place(dir)
	to, toLine := place(imported)
	isBetweenSubsystems := from != "" && to != "" && from != to
	if isBetweenSubsystems && toLine <= fromLine {
		reasons = append(reasons, "subsystems depend one way, and "+to+" is not below "+from)
	}
	for _, r := range rules {
		if within(dir, r.from...) && !within(dir, r.exempt...) && within(imported, r.to...) && !within(imported, r.except...) {
			reasons = append(reasons, r.reason)
		}
	}
	return reasons
}

func TestImportDirection(t *testing.T) {
	all := rules()
	for file, paths := range imports(t) {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		for _, imported := range paths {
			for _, reason := range broken(all, path.Dir(file), imported) {
				t.Errorf("%s must not import %s: %s.\nMove the shared code down, or pass it in from the caller. The rules are in scripts/checks/imports_test.go.",
					file, imported, reason)
			}
		}
	}
}

func TestRulesCanFail(t *testing.T) {
	for dir, imported := range map[string]string{
		"pkg/base/size": "pkg/kv/server", "pkg/box/engine": "pkg/kv/remote", "pkg/update/gate": "pkg/node/provision", "pkg/tools/sed": "applets/text/sed",
		"pkg/node/plan": "pkg/cluster/join", "pkg/cluster/discovery": "pkg/control/rollout", "pkg/app/client/apps": "pkg/noded/agent",
		"pkg/model/service": "pkg/cluster/service", "pkg/login/sshd": "pkg/boot", "pkg/noded/agent": "pkg/testbed/need",
		"pkg/app/store/records":       "pkg/app/client/catalog",
		"pkg/app/client/facts":        "pkg/fleet/autoupdate",
		"pkg/app/node/follower":       "pkg/app/replica/blobserver",
		"pkg/app/reconcile/decide":    "pkg/app/backup/save",
		"pkg/noded/notify":            "pkg/app/reconcile/state",
		"pkg/app/backup/clustersaver": "pkg/app/backup/operation",
		"applets/containers/appctl":   "pkg/app/composefile",
	} {
		if len(broken(rules(), dir, module+"/"+imported)) == 0 {
			t.Errorf("no rule keeps %s from importing %s", dir, imported)
		}
	}
}

// sourceImports returns what each directory imports, without its tests. Our own packages are directories too.
func sourceImports(t *testing.T) map[string][]string {
	all := map[string][]string{}
	for file, paths := range imports(t) {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		for _, imported := range paths {
			all[path.Dir(file)] = append(all[path.Dir(file)], strings.TrimPrefix(imported, module+"/"))
		}
	}
	return all
}

// importers returns the directories that link a package within libraries, each with the import that leads there.
func importers(all map[string][]string, libraries ...string) map[string]string {
	found := map[string]string{}
	for known := -1; known != len(found); {
		known = len(found)
		for dir, paths := range all {
			at := slices.IndexFunc(paths, func(imported string) bool { return within(imported, libraries...) || found[imported] != "" })
			if at >= 0 {
				found[dir] = paths[at]
			}
		}
	}
	return found
}

// Compose's library takes milliseconds to initialise, and its memory would stay in every daemon.
func TestOnlyTheHelperLinksCompose(t *testing.T) {
	linking := importers(sourceImports(t), "github.com/docker/compose", "github.com/compose-spec")
	require.Contains(t, linking, "pkg/app/reconcile/decide", "it links Compose only through other packages")
	for dir, through := range linking {
		isMain := dir == "." || dir == "applets"
		isHelper := within(dir, inPkg("app/helper app/backup app/reconcile app/composefile")...)
		if !isMain && !isHelper && dir != "applets/containers/box/compose" {
			t.Errorf("%s links Compose's library through %s. Start the helper process with pkg/node/helpercall instead.", dir, through)
		}
	}
}

// A rule about a directory that has moved would forbid nothing.
func TestRulesNameDirectories(t *testing.T) {
	for _, r := range rules() {
		for _, dir := range slices.Concat(r.from, r.exempt, r.to, r.except) {
			if within(dir, "pkg") {
				require.DirExists(t, "../../"+dir, r.reason)
			}
		}
	}
}

func TestTheOrderHasEveryDirectory(t *testing.T) {
	entries, err := fs.ReadDir(repository(), "pkg")
	require.NoError(t, err)
	var dirs []string
	for _, entry := range entries {
		if entry.IsDir() {
			dirs = append(dirs, entry.Name())
			require.Contains(t, read(t, "pkg/README.md"), "`"+entry.Name()+"`")
		}
	}
	require.ElementsMatch(t, strings.Fields(order), dirs, "list A is the order, and list B is in pkg")
}

// The packages of applications are imported beside each other, and beside those of the cluster and of noded.
func TestNoPackageOfApplicationsSharesItsName(t *testing.T) {
	named := map[string]string{}
	for _, dir := range packages(t) {
		if !within(dir, "app", "control", "fleet", "git", "cluster", "noded") {
			continue
		}
		other, isTaken := named[path.Base(dir)]
		if isTaken && (within(dir, "app") || within(other, "app")) {
			t.Errorf("pkg/%s and pkg/%s have the same name", dir, other)
		}
		named[path.Base(dir)] = dir
	}
}
