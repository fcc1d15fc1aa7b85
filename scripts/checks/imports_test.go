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

// families lists the directories of pkg, from the top of the import order down.
func families() map[string][]string {
	return map[string][]string{
		"node":     inPkg("node cluster boot vm internal/firewall"),
		"services": inPkg("kv box image squashfs update internal/cluster/quorum internal/box/recorddb"),
		"tools":    inPkg("shell editor pager lineedit sed grep find jq diff dig ping tail order dump printf batch filecopy"),
		"login":    inPkg("sshd scp become session issue internal/login/sshconfig internal/login/standby internal/login/sudopolicy internal/login/sftpserver"),
		"disk":     inPkg("disk blkid block mount uki secureboot internal/boot/grub internal/boot/kargs internal/boot/live internal/disk/luks internal/disk/sealed internal/disk/tpm internal/disk/toolsimage"),
		"base": inPkg(`rpc metrics idle terminal screen tty cli version internal/cluster/noded internal/testing/promtool internal/update/signer internal/testing/webdriver
			account arch archive atomicfile dropin kmod kmsg mountinfo netx owner proc realpath syslog thread tree
			date filemode glob posixre quote signame size span strftime`),
	}
}

// A rule forbids the packages within from to import those within to, unless they are within except.
type rule struct {
	from, to, except []string
	reason           string
}

func rules() []rule {
	f := families()
	node, services, tools, login, disk, base := f["node"], f["services"], f["tools"], f["login"], f["disk"], f["base"]
	return []rule{
		{from: []string{"pkg"}, to: []string{"applets", "scripts"},
			reason: "pkg is a library that other programs import; applets and scripts are its callers"},
		{from: []string{"applets"}, to: []string{"scripts"},
			reason: "scripts build and test the binary and are no part of it"},
		{from: slices.Concat(node, services, tools, login, disk), to: []string{"github.com/urfave/cli/v2", "github.com/pborman/getopt/v2"},
			reason: "applets parse options; packages take values, readers and writers"},
		{from: base, to: slices.Concat(node, services, tools, login, disk),
			reason: "everything imports base, so `ls` would initialise that package too"},
		{from: disk, to: slices.Concat(node, services, tools, login),
			reason: "the initramfs and the image builder use disk without the rest"},
		{from: login, to: slices.Concat(node, services, tools, disk),
			reason: "logins must work when the rest of the node does not, and they handle untrusted input as root"},
		{from: tools, to: slices.Concat(node, services, login, disk),
			reason: "tools start before the daemons' libraries are initialised (docs/adr/0001-tables.md)"},
		{from: services, to: slices.Concat(tools, login),
			reason: "a daemon has no terminal and no login session; move shared code to base"},
		{from: services, to: node, except: inPkg("node/health node/scrub node/slots"),
			reason: "services also run on hosts that are not nodes; the exceptions are leaves that the update's health gate reads"},
		{from: inPkg("node/health node/scrub node/slots"), to: services, except: inPkg("update/bootdisk"),
			reason: "the updater imports these, so they stay below all of it but the disk layer"},
		{from: inPkg("kv"), to: inPkg("box image update"),
			reason: "kvd is a stand-alone replacement for etcd"},
		{from: inPkg("box image"), to: append(inPkg("kv update"), "go.etcd.io/etcd"),
			reason: "containers keep running without a quorum and without the updater"},
		{from: inPkg("image squashfs"), to: inPkg("box"),
			reason: "the engine is built on the image store"},
		{from: inPkg("update"), to: inPkg("box image kv"), except: inPkg("kv/config kv/ctl/remote"),
			reason: "the updater must be able to replace a broken engine or store, so it is only their client"},
		{from: inPkg("boot"), to: slices.Concat(services, inPkg("cluster vm")),
			reason: "init is in the initramfs, which stays small (docs/adr/0006-small-init.md)"},
	}
}

// broken returns the reasons why the package in dir must not import another.
func broken(rules []rule, dir, imported string) (reasons []string) {
	imported = strings.TrimPrefix(imported, module+"/")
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
				t.Errorf("%s must not import %s: %s.\nMove the shared code to a lower family, or pass it in from the caller. The rules are in scripts/checks/imports_test.go.",
					file, imported, reason)
			}
		}
	}
}

func TestRulesCanFail(t *testing.T) {
	for dir, imported := range map[string]string{
		"pkg/size": "pkg/kv/mvcc", "pkg/box/engine": "pkg/kv/ctl/remote", "pkg/update/gate": "pkg/node/provision", "pkg/sed": "applets/sed",
	} {
		if len(broken(rules(), dir, module+"/"+imported)) == 0 {
			t.Errorf("no rule keeps %s from importing %s", dir, imported)
		}
	}
}

func TestEveryPackageHasAFamily(t *testing.T) {
	var all []string
	for _, dirs := range families() {
		all = append(all, dirs...)
	}
	for _, dir := range packages(t) {
		if !within("pkg/"+dir, all...) {
			t.Errorf("pkg/%s is in no family: move it into its subsystem, or add it to families() in scripts/checks/imports_test.go and to docs/architecture.md", dir)
		}
	}
}
