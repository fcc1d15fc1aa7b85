package checks

import (
	"path"
	"slices"
	"strings"
	"testing"
)

func inPkg(names string) (dirs []string) {
	for name := range strings.FieldsSeq(names) {
		dirs = append(dirs, "pkg/"+name)
	}
	return dirs
}

// inApp takes directories of the cluster's side of applications.
func inApp(names string) (dirs []string) {
	for name := range strings.FieldsSeq(names) {
		dirs = append(dirs, "pkg/cluster/internal/app/"+name)
	}
	return dirs
}

// A layer may import only the layers after it. Its subsystems do not import each other.
type layer map[string][]string

// layers lists the subsystems with their directories, from the top of the import order down.
// The longest directory that contains a package decides, so a subsystem's leaves can keep their paths.
func layers() []layer {
	return []layer{
		{"test support": inPkg("internal/testing")},
		{"applications": inPkg("application"), "kubernetes": inPkg("kubernetes"), "vm": inPkg("vm")},
		{"cluster": inPkg("cluster")},
		{"node": inPkg("node internal/firewall")},
		{"update": inPkg("update")},
		{
			"boot":  inPkg("boot"),
			"kv":    inPkg("kv"),
			"box":   inPkg("box image squashfs internal/box"),
			"login": inPkg("sshd scp become session issue internal/login"),
			"tools": inPkg("shell editor pager lineedit sed grep find jq diff dig ping tail order dump printf batch filecopy"),
		},
		{"leaves": inPkg(`cluster/layout cluster/service cluster/token internal/app internal/cluster internal/firewall/rules internal/kv internal/lockout
			internal/login/sshconfig sshd/authorized internal/update/config update/manifest update/payload
			node/etc node/firstboot node/health node/scrub node/slots`)},
		{"disk": inPkg("disk blkid block mount uki secureboot internal/boot internal/disk")},
		{"base": inPkg(`rpc metrics internal/cadence internal/hostfile internal/privateport internal/redact internal/resident internal/ruleset internal/systemd internal/tasks idle terminal screen tty cli version internal/update/signer
			account arch archive atomicfile dropin kmod kmsg mountinfo netx owner proc realpath syslog testbed thread tree
			date filemode glob posixre quote signame size span strftime`)},
	}
}

// exceptions maps each import against that order to the released signature that forces it.
func exceptions() map[[2]string]string {
	return map[[2]string]string{
		{"pkg/model/layout", "pkg/kv/policy"}:       "layout.Policy returns a *policy.Policy",
		{"pkg/node/firewall", "pkg/cluster/local"}:  "provision.Firewall has a field of the type local.Root",
		{"pkg/node/provision", "pkg/cluster/local"}: "provision.Firewall has a field of the type local.Root",
		{"pkg/update/slots", "pkg/update/bootdisk"}: "slots.Slots has a field of the type *bootdisk.Arguments",
	}
}

// place returns the subsystem of a directory and the index of its layer, or "" if it is in none.
func place(dir string) (subsystem string, depth int) {
	longest := 0
	for i, l := range layers() {
		for name, dirs := range l {
			for _, d := range dirs {
				if within(dir, d) && len(d) > longest {
					subsystem, depth, longest = name, i, len(d)
				}
			}
		}
	}
	return subsystem, depth
}

// againstOrder returns why an import goes up or sideways, or "".
func againstOrder(dir, imported string) string {
	from, fromDepth := place(dir)
	to, toDepth := place(imported)
	if from == "" || to == "" || from == to || toDepth > fromDepth {
		return ""
	}
	return "subsystems depend one way, and " + to + " is not below " + from
}

// in returns the directories of some subsystems.
func in(subsystems ...string) (dirs []string) {
	for _, l := range layers() {
		for _, name := range subsystems {
			dirs = append(dirs, l[name]...)
		}
	}
	return dirs
}

// A rule forbids the packages within from to import those within to, unless they are within except.
type rule struct {
	from, to, except []string
	reason           string
}

// rules forbid imports that the order of the layers would allow.
func rules() []rule {
	daemons := in("cluster", "node", "update", "boot", "kv", "box")
	return []rule{
		{from: []string{"pkg"}, to: []string{"applets", "scripts"},
			reason: "pkg is a library that other programs import; applets and scripts are its callers"},
		{from: []string{"applets"}, to: []string{"scripts"},
			reason: "scripts build and test the binary and are no part of it"},
		{from: slices.Concat(daemons, in("applications", "kubernetes", "vm", "login", "tools", "leaves", "disk")),
			to:     []string{"github.com/urfave/cli/v2", "github.com/pborman/getopt/v2"},
			reason: "applets parse options; packages take values, readers and writers"},
		{from: in("login"), to: slices.Concat(in("disk"), inPkg("node cluster update")),
			reason: "logins must work when the rest of the node does not, and they handle untrusted input as root"},
		{from: in("tools"), to: in("leaves", "disk"),
			reason: "tools start before the daemons' libraries are initialised (docs/adr/0001-tables.md)"},
		{from: in("update", "kv", "box"), to: in("tools", "login"),
			reason: "a daemon has no terminal and no login session; move shared code to base"},
		{from: in("box"), to: []string{"go.etcd.io/etcd"},
			reason: "containers keep running without a quorum"},
		{from: inPkg("image squashfs"), to: inPkg("box"),
			reason: "the engine is built on the image store"},
		{from: inPkg("update"), to: in("box", "kv"), except: inPkg("kv/config kv/ctl/remote"),
			reason: "the updater must be able to replace a broken engine or store, so it is only their client"},
		{from: inPkg("node/plan"), to: inPkg("update"),
			reason: "checking a config needs the parsers, which are leaves, and not the daemons"},
		{from: inPkg("application/internal/reconcile/spec application/internal/reconcile/decide application/internal/reconcile/health application/internal/reconcile/execute"),
			to: append(inPkg("application/internal/reconcile/observe application/internal/reconcile/shipping atomicfile internal/app/census"),
				"os", "syscall", "golang.org/x/sys", "github.com/moby/moby/client", "github.com/docker"),
			reason: "these reach a node only through execute.Host, so that a model can stand for it"},
		{from: inPkg("application/internal/reconcile/observe application/internal/reconcile/shipping"), to: inPkg("application/internal/reconcile/decide application/internal/reconcile/health"),
			reason: "what collects facts or writes files decides nothing"},
		{from: inPkg("application/internal/reconcile application/internal/reader"), to: inPkg("application/internal/backup"),
			except: inPkg("application/internal/backup/treecopy application/internal/backup/dbfile application/internal/backup/containerfs"),
			reason: "a backup is built on the node's planner, which shares only the helpers for files with it"},
		{from: inPkg("application/internal/reader"), to: inPkg("application/internal/reconcile application/internal/backup"),
			reason: "the reader also runs on a workstation, which has no containers and no data"},
		{from: inApp("client/plan store/judge"),
			to:     append(inApp("client/catalog client/facts client/run client/nodeapi store/records"), "os", "net/http", "go.etcd.io/etcd"),
			reason: "a plan and a verdict are pure functions of facts (docs/adr/0167-one-way-for-every-verb.md)"},
		{from: inApp("client/facts"), to: slices.Concat(inApp("client/nodeapi"), inPkg("cluster/local"), []string{"net/http", "go.etcd.io/etcd"}),
			reason: "facts reach the store and the nodes only through a catalog and package view, which cannot change an application"},
		{from: inApp("store"), to: inApp("client replica node"),
			reason: "all sides import the packages in store, so those import no side"},
		{from: append(inApp("client"), "pkg/app/client/apps"), to: inApp("replica node"),
			reason: "the workstation reaches nodes and the coordinator only through the store and package nodeapi"},
		{from: inApp("node"), to: inApp("client replica"),
			reason: "a node shares only the packages in store with the other sides"},
		{from: inApp("replica"), to: inApp("node"),
			reason: "a replica reaches the nodes only through the store"},
		{from: inApp("replica/coordinator replica/depot"), to: inApp("client"),
			reason: "on a replica, only automatic updates act as a client"},
		{from: inPkg("cluster/discovery"), to: inApp("client replica node"),
			reason: "discovery learns of applications only through the packages in store"},
		{from: inPkg("cluster/internal cluster/apps"), to: inPkg("cluster/group"),
			reason: "package group only wraps the internal packages under their released names"},
		{from: inPkg("boot"), to: inPkg("cluster update internal/app internal/cluster"),
			reason: "init is in the initramfs, which stays small (docs/adr/0006-small-init.md)"},
	}
}

// broken returns the reasons why the package in dir must not import another.
func broken(rules []rule, dir, imported string) (reasons []string) {
	imported = strings.TrimPrefix(imported, module+"/")
	if reason := againstOrder(dir, imported); reason != "" && exceptions()[[2]string{dir, imported}] == "" {
		reasons = append(reasons, reason)
	}
	for _, r := range rules {
		if within(dir, r.from...) && within(imported, r.to...) && !within(imported, r.except...) {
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
				t.Errorf("%s must not import %s: %s.\nMove the shared code to a leaf, or pass it in from the caller. The rules are in scripts/checks/imports_test.go.",
					file, imported, reason)
			}
		}
	}
}

func TestEveryExceptionIsNeeded(t *testing.T) {
	unused := exceptions()
	for file, paths := range imports(t) {
		for _, imported := range paths {
			dir, imported := path.Dir(file), strings.TrimPrefix(imported, module+"/")
			if !strings.HasSuffix(file, "_test.go") && againstOrder(dir, imported) != "" {
				delete(unused, [2]string{dir, imported})
			}
		}
	}
	for edge := range unused {
		t.Errorf("%s no longer imports %s against the order: remove the exception", edge[0], edge[1])
	}
}

func TestRulesCanFail(t *testing.T) {
	for dir, imported := range map[string]string{
		"pkg/base/size": "pkg/kv/internal/mvcc", "pkg/box/engine": "pkg/kv/remote", "pkg/update/gate": "pkg/node/provision", "pkg/tools/sed": "applets/text/sed",
		"pkg/node/plan": "pkg/cluster/join", "pkg/node/firewall": "pkg/app/rollout", "pkg/boot": "pkg/node/provision",
		"pkg/model/health": "pkg/update/agent", "pkg/model/nodedconf": "pkg/cluster/registry", "pkg/login/sshd": "pkg/boot",
		"pkg/app/store/records":                    "pkg/app/client/catalog",
		"pkg/app/client/facts":                     "pkg/app/replica/autoupdate",
		"pkg/app/node/follower":                    "pkg/app/replica/depot",
		"pkg/app/helper/internal/reconcile/decide": "pkg/app/helper/internal/backup/data",
	} {
		if len(broken(rules(), dir, module+"/"+imported)) == 0 {
			t.Errorf("no rule keeps %s from importing %s", dir, imported)
		}
	}
}

// TestNoPackageOfApplicationsSharesItsName also compares them with the cluster's other packages, beside which they are imported.
func TestNoPackageOfApplicationsSharesItsName(t *testing.T) {
	named := map[string]string{}
	for _, dir := range packages(t) {
		if !within(dir, "application", "internal/app", "cluster", "internal/cluster") {
			continue
		}
		other, isTaken := named[path.Base(dir)]
		isOfLayer := func(dir string) bool { return within(dir, "application", "internal/app", "cluster/internal/app") }
		if isTaken && other != dir && (isOfLayer(dir) || isOfLayer(other)) {
			t.Errorf("pkg/%s and pkg/%s have the same name", dir, other)
		}
		named[path.Base(dir)] = dir
	}
}

func TestEveryPackageHasALayer(t *testing.T) {
	for _, dir := range packages(t) {
		if subsystem, _ := place("pkg/" + dir); subsystem == "" {
			t.Errorf("pkg/%s is in no subsystem: move it into one, or add it to layers() in scripts/checks/imports_test.go and to docs/architecture.md", dir)
		}
	}
}
