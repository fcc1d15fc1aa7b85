package firewall

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/ruleset"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/firewall/rules"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// A threadHost is a node of a cluster, in a network namespace that only the test's thread is in.
type threadHost struct {
	Host
	t *testing.T
}

func newThreadHost(t *testing.T) threadHost {
	need.Root(t)
	h := threadHost{Host{Root: t.TempDir()}, t}
	runtime.LockOSThread() // the thread ends with the test
	h.must(unix.Unshare(unix.CLONE_NEWNET))
	h.must(os.MkdirAll(h.path(local.Dir), 0o700))
	h.must(local.Root(h.Root).Save(local.State{}))
	return h
}

func (h threadHost) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

func (h threadHost) write(file, text string) {
	h.must(os.MkdirAll(filepath.Dir(h.path(file)), 0o755))
	h.must(os.WriteFile(h.path(file), []byte(text), 0o644))
}

func (h threadHost) has(file string) bool {
	_, err := os.Stat(h.path(file))
	return err == nil
}

func (h threadHost) load(text string) {
	h.t.Helper()
	h.write(rules.File, text)
	h.must(h.Load())
}

func (h threadHost) status() Status {
	h.t.Helper()
	s, err := h.Status()
	h.must(err)
	return s
}

// admits compares the last bytes of the addresses that the kernel has for role=web.
func (h threadHost) admits(want ...byte) {
	h.t.Helper()
	b, err := newBatch()
	h.must(err)
	set, err := b.Conn.GetSetByName(b.Table, nodeSetName(ipv4, *selecting(h.t, "role=web").Nodes))
	h.must(err)
	elements, err := b.Conn.GetSetElements(set)
	h.must(err)
	var got []byte
	for _, e := range elements {
		got = append(got, e.Key[len(e.Key)-1])
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		h.t.Errorf("admits the nodes %v, want %v", got, want)
	}
}

const fromWeb = "allow tcp 5432 from role=web"

func webNodes(numbers ...int) []Member {
	web, members := registry.Labels{"role": "web"}, []Member{}
	for _, n := range numbers {
		members = append(members, Member{Name: fmt.Sprint("web", n), Address: address(n), Labels: web, Granted: web})
	}
	return members
}

func TestRemovedNodeIsNoLongerAdmitted(t *testing.T) {
	h := newThreadHost(t)
	h.load(fromWeb)
	h.must(h.Update(webNodes(1, 2)))
	h.admits(1, 2)
	h.must(h.Update(webNodes(2, 3)))
	h.admits(2, 3)
	for _, again := range []func() error{h.Load, h.Reload, func() error { return h.Update(nil) }} {
		h.must(again())
		h.admits(2, 3)
	}
	h.must(deleteTable())
	h.must(h.restore(io.Discard))
	h.admits(2, 3)
	h.must(h.Forget())
	h.admits()
}

func TestNodesAreStoredOnlyWhileARuleSelectsThem(t *testing.T) {
	h := newThreadHost(t)
	needs := func(want bool) {
		t.Helper()
		got, err := h.NeedsMembers()
		if err != nil || got != want || h.has(membersFile) != want {
			t.Errorf("needs the nodes: %t; has stored them: %t; %v", got, h.has(membersFile), err)
		}
	}
	h.must(h.Update(webNodes(1)))
	needs(false)
	h.load(fromWeb)
	h.must(h.Update(webNodes(1)))
	needs(true)

	h.write(rules.File, "a typing error")
	if h.Load() == nil || !h.HasProblem() {
		t.Error("an invalid file is no problem")
	}
	h.load(fromWeb)
	h.admits(1)

	h.load("allow tcp 22")
	needs(false)
	h.must(h.Update(webNodes(1)))
	needs(false)

	h.load(fromWeb)
	h.must(h.Update(webNodes(1)))
	h.must(os.Remove(h.path(rules.File)))
	h.must(h.Load())
	needs(false)
}

func TestUnloadedFirewallStaysOff(t *testing.T) {
	h := newThreadHost(t)
	h.load("allow tcp 22")
	if s := h.status(); !s.On || s.Problem != "" || h.HasProblem() || !h.has(kernelCheckFile) {
		t.Errorf("after a load: %+v", s)
	}
	h.must(h.Unload())
	h.must(h.Update(nil))
	h.must(h.restore(io.Discard))
	if s := h.status(); s.On || len(s.ClusterPorts) > 0 || !strings.Contains(s.Problem, "was unloaded") || !h.has(checkFile) || h.has(kernelCheckFile) {
		t.Errorf("after an unload: %+v", s)
	}
	h.must(os.Remove(h.path(rules.File)))
	h.must(h.Unload())
	if s := h.status(); s.Problem != "" || h.has(checkFile) {
		t.Errorf("without files: %+v", s)
	}
}

func TestStatusComparesTheKernelWithTheFiles(t *testing.T) {
	h := newThreadHost(t)
	for want, change := range map[string]func(){
		"any port may be open":         func() { h.must(deleteTable()) },
		"they were loaded; run":        func() { h.write(rules.File, "allow tcp 23") },
		"and are invalid":              func() { h.write(rules.File, "allow tcp 22\nx") },
		"SSH is open to every address": func() { h.write(rules.File, "x"); _ = h.Load() },
	} {
		h.load("allow tcp 22")
		change()
		if got := h.status().Problem; !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestStatusNoticesThatTheEnginesRulesAreGone(t *testing.T) {
	t.Parallel()
	h := newThreadHost(t)
	seal := ruleset.Seal{{Family: nftables.TableFamilyINet, Table: "boxd", Digest: "of its last write"}}
	h.must(seal.Save(h.path(engineSealFile)))
	if got := h.status().Problem; !strings.Contains(got, "containers may be exposed") {
		t.Errorf("got %q", got)
	}
}

func TestStatusNoticesThatContainersAreNotMarked(t *testing.T) {
	t.Parallel()
	h := newThreadHost(t)
	h.write(engineUnmarkedFile, "")
	if got := h.status().Problem; !strings.Contains(got, "without their passwords") {
		t.Errorf("got %q", got)
	}
	h.must(h.CheckEngineRules()) // or the node would fall back after each upgrade
}

func TestChangesExcludeEachOther(t *testing.T) {
	h := threadHost{Host{Root: t.TempDir()}, t}
	err := h.locked(func() error {
		other, err := os.Open(h.path(lockFile))
		h.must(err)
		defer func() { _ = other.Close() }() // it is empty
		return unix.Flock(int(other.Fd()), unix.LOCK_SH|unix.LOCK_NB)
	})
	if !errors.Is(err, unix.EWOULDBLOCK) {
		t.Errorf("a second lock gives %v", err)
	}
}

func TestStatusNamesTheSelectedNodes(t *testing.T) {
	h := newThreadHost(t)
	h.load(fromWeb)
	members := webNodes(1, 2, 3)
	members[1].Granted, members[2].Labels = nil, nil
	h.must(h.Update(members))
	all := h.status().Rules
	i := slices.IndexFunc(all, func(r RuleStatus) bool { return r.Rule == fromWeb })
	if i < 0 || fmt.Sprint(all[i].Nodes, all[i].Ungranted) != "[web1] [web2]" {
		t.Errorf("%+v", all)
	}
}

func TestReloadTakesOnlyValidFiles(t *testing.T) {
	h := newThreadHost(t)
	h.load(fromWeb)
	h.must(h.Update(webNodes(1)))
	h.write(rules.File, "allow tcp http")
	if h.Reload() == nil || h.HasProblem() {
		t.Error("an invalid file was loaded")
	}
	h.admits(1)

	if h.Load() == nil || !h.HasProblem() {
		t.Error("a load has skipped a rule silently")
	}
	h.write(rules.File, "allow tcp 22")
	h.must(h.Reload())
	if list, err := h.loaded(); err != nil || h.HasProblem() || list[0].String() != "allow tcp 22" {
		t.Errorf("after the repair: %v, %v", list, err)
	}

	h.must(os.Remove(h.path(rules.File)))
	h.must(h.Reload())
	if !h.LoadedAt().IsZero() {
		t.Error("the firewall is on without files")
	}
}
