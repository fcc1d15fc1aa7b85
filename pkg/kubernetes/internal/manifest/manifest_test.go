package manifest

import (
	"bytes"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/kubernetes/internal/plan"
)

func group(t *testing.T, current []byte, keepPrograms bool) (text []byte, entries []string) {
	t.Helper()
	text, err := Group(current, keepPrograms)
	if err != nil {
		t.Fatal(err)
	}
	again, err := Group(text, keepPrograms)
	if err != nil || !bytes.Equal(again, text) {
		t.Errorf("a second time, the config changes: %v\n%s", err, again)
	}
	config, err := parse(text)
	if err != nil {
		t.Fatal(err)
	}
	entries = slices.Sorted(slices.Values(names(config)))
	if len(slices.Compact(slices.Clone(entries))) != len(entries) {
		t.Errorf("an entry is there twice: %q", entries)
	}
	return text, entries
}

func kubeletUnit(t *testing.T, text []byte) string {
	t.Helper()
	config, err := parse(text)
	if err != nil {
		t.Fatal(err)
	}
	for _, unit := range lookup(lookup(config, "systemd"), "units").Content {
		if name(unit) == "kubelet.service" {
			return lookup(unit, "contents").Value
		}
	}
	t.Fatal("there is no kubelet.service")
	return ""
}

func TestAdoptionKeepsTheNetworkAndTheOperatorsEdits(t *testing.T) {
	released, err := os.ReadFile("../../../../scripts/kubernetes/testdata/kubernetes-0.3.0.bu")
	if err != nil {
		t.Fatal(err)
	}
	if v, err := ScriptedVersion(released); err != nil || v != (plan.Version{Minor: 34, Patch: 3}) {
		t.Errorf("its version is %s: %v", v, err)
	}
	edited := strings.NewReplacer("inline: nameserver 198.19.53.53", `inline: "nameserver 198.19.53.53\nsearch example.com"`, "  files:\n", "  files:\n    - path: /etc/mine\n").Replace(string(released))
	first, _ := group(t, []byte(edited), true)
	if !bytes.Contains(first, []byte("amd64/kubelet")) {
		t.Error("the kubelet goes before the agent has its own")
	}
	second, entries := group(t, first, false)
	for entry, want := range map[string]bool{"/etc/mine": true, "kubernetes-routes.service": true, "corebox-kubernetes.service": true, "/opt/bin/kubelet": true, "kubernetes-join.service": false} {
		if slices.Contains(entries, entry) != want {
			t.Errorf("%s is there: %t", entry, !want)
		}
	}
	if bytes.Contains(second, []byte("source:")) || !bytes.Contains(second, []byte("search example.com")) {
		t.Errorf("the config downloads, or has lost the search domain:\n%s", second)
	}
	if before, after := kubeletUnit(t, released), kubeletUnit(t, second); after != before {
		t.Errorf("a change to the unit restarts the kubelet, which takes its pods out of their Services for a moment:\n%s", after)
	}
	fresh, _ := group(t, nil, false)
	if _, err := ScriptedVersion(fresh); err == nil {
		t.Error("the product's own config counts as kubernetes.bu")
	}
}

func TestNetworkFor(t *testing.T) {
	const lease = "FLANNEL_NETWORK=10.244.0.0/16\nFLANNEL_SUBNET=10.244.3.1/24\nFLANNEL_MTU=1350\n"
	own, other := netip.MustParsePrefix("10.244.3.0/24"), netip.MustParsePrefix("10.244.4.0/24")
	config := NetworkFor(own, lease, "")
	if !strings.Contains(config, `"mtu": 1350`) || !strings.Contains(config, `"10.244.3.0/24"`) {
		t.Fatal(config)
	}
	for name, c := range map[string]struct {
		subnet               netip.Prefix
		lease, current, want string
	}{
		"after a boot":           {own, "", config, config},
		"another MTU":            {own, lease, strings.Replace(config, "1350", "1450", 1), config},
		"a lease without an MTU": {own, "FLANNEL_SUBNET=10.244.3.1/24\n", "", ""},
		"a deleted Node":         {netip.Prefix{}, lease, config, ""},
		"another subnet":         {other, lease, config, ""},
	} {
		if got := NetworkFor(c.subnet, c.lease, c.current); got != c.want {
			t.Errorf("%s: got %q", name, got)
		}
	}
}
