package bootdisk_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/bootdisk"
)

const (
	withA             = "propose a; boot 1; bless; keep;"
	lifeWithArguments = `propose a; boot 1; bless; refuse x; boot 1; bless; retry a; propose b; boot 1; keep;
		propose c; stage 2; activate; boot 2; bless; propose d; propose b`
)

func (n *node) arguments() bootdisk.Arguments {
	n.t.Helper()
	a, err := n.disk().Arguments()
	require.NoError(n.t, err)
	return a
}

// added returns the arguments of the last boot that corebox does not set itself.
func (n *node) added() []string {
	return slices.DeleteFunc(strings.Fields(n.commandLine), func(argument string) bool {
		return strings.HasPrefix(argument, "roothash=") || strings.HasPrefix(argument, "corebox.")
	})
}

// checkArguments wants a boot to have the arguments that were kept or staged before it, and the
// one after it, without any write between them, to have the kept ones.
func (n *node) checkArguments(before bootdisk.Arguments) {
	n.t.Helper()
	if slices.Equal(n.added(), before.Kept.Add) {
		return
	}
	if before.Status != bootdisk.Staged || !slices.Equal(n.added(), before.Proposed.Add) {
		n.t.Fatalf("booted with %q after %+v", n.added(), before)
	}
	n.with(n.memory.clone()).run("boot " + n.running + "; arguments " + strings.Join(append([]string{"failed"}, before.Kept.Add...), " "))
}

func TestArguments(t *testing.T) {
	all := newReleases(t)
	for name, script := range map[string]string{
		"kept":                 "propose a b; arguments staged; keep; boot 1; bless; arguments trial a b; keep; arguments good a b; boot 1 1 1 1 1; arguments good a b",
		"crashed":              withA + "propose b; boot 1 1; arguments failed a; keep; bless; propose b; boot 1; arguments failed a",
		"crashed after a boot": "propose a; boot 1; bless; boot 1; arguments failed",
		"rejected":             "propose a; boot 1; refuse unhealthy; keep; arguments failed a; boot 1; arguments failed",
		"retried":              "propose a; boot 1 1; retry a; arguments staged; boot 1; retry a; arguments trial a",
		"replaced":             "propose a; propose b; boot 1; arguments trial b; propose c; keep; arguments staged b; boot 1; arguments trial c",
		"withdrawn":            withA + "propose b; propose a; boot 1; arguments good a",
		"back to the defaults": withA + "propose; boot 1; arguments trial; keep; boot 1; arguments good",
		"kept across updates":  withA + updated + "arguments good a; stage 3; activate; boot 3; arguments good a",
		"kept after staging":   "stage 2;" + withA + "activate; boot 2; arguments good a",
		"kept in a rollback":   updated + "propose a; boot 2; keep; activate; boot 1; arguments good a",
		"an update goes first": withA + "propose b;" + onTrial + "arguments good a; propose b; boot 2; arguments staged a; bless; boot 2; arguments trial b",
		"not in a fallback":    "propose a;" + onTrial + "reject; boot 1; arguments staged; bless; boot 1; arguments trial a",
		"rot keeps old ones":   updated + "propose a; boot 2; keep; boot 2 2 2 1; arguments good",
		"rejected when full":   "propose a; boot 1; fill; bless; refuse x; boot 1; arguments failed",
	} {
		t.Run(name, func(t *testing.T) {
			for _, n := range []*node{newNode(t, all, 512, "1"), newBIOSNode(t, all, "1")} {
				n.run(script).run("repair").checkFiles()
				n.fsck()
			}
		})
	}
}

func TestRefusedArguments(t *testing.T) {
	all := newReleases(t)
	for _, test := range []struct{ script, step, want string }{
		{"", "propose corebox.dev", "cannot change corebox.dev"},
		{"", "propose roothash=" + all["2"].RootHash.String(), "verified root"},
		{"", "propose" + strings.Repeat(" long", 300), "the limit is"},
		{"write loader/loader.conf default corebox_1*", "propose a", "override boot counting"},
		{"fill", "propose a", "not enough free space"},
	} {
		n := newNode(t, all, 512, "1").run(test.script)
		n.refuses(test.want, func() error { return n.step(test.step) })
	}

	rotten := newNode(t, all, 512, "1").run(updated + "propose a; boot 2")
	uki := all["2"].UKI
	for _, w := range rotten.memory.writes() {
		if bytes.Equal(w.data, uki[len(uki)-512:]) {
			rotten.memory.apply(write{w.at, []byte("rot")})
		}
	}
	rotten.refuses("is damaged", rotten.disk().KeepArguments)
}

func TestDegradedPowerWhileArgumentsChange(t *testing.T) {
	all := newReleases(t)
	for _, n := range []*node{newNode(t, all, 512, "1"), newBIOSNode(t, all, "1")} {
		if states := replay(n, "propose a; boot 1; bless; keep; propose b; propose a", quick()); states < 100 {
			t.Errorf("only %d states were checked", states)
		}
	}
}
