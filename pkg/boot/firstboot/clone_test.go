package firstboot

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestACloneLosesItsIdentityAndKeepsItsData(t *testing.T) {
	const hostKey, seed, machineID, data = "lib/corebox/ssh/ssh_host_ed25519_key", "lib/systemd/random-seed", "lib/corebox/machine-id", "lib/corebox/config/data"
	s, renewals := State(t.TempDir()), 0
	write := func(names ...string) {
		for _, name := range names {
			require.NoError(t, os.MkdirAll(filepath.Dir(s.path(name)), 0o755))
			require.NoError(t, os.WriteFile(s.path(name), nil, 0o600))
		}
	}
	has := func(want ...string) {
		t.Helper()
		for _, name := range []string{hostKey, seed, machineID, data, CloneMark} {
			if _, err := os.Stat(s.path(name)); (err == nil) != slices.Contains(want, name) {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
	boot := func(wantRequest bool, wantRenewals int) {
		t.Helper()
		if requested, err := s.RenewIdentity(func() { renewals++ }); err != nil || requested != wantRequest || renewals != wantRenewals {
			t.Errorf("requested: %t, %v; %d renewals", requested, err, renewals)
		}
	}
	write(hostKey, seed, machineID, data)
	boot(false, 0)
	has(hostKey, seed, machineID, data)
	require.NoError(t, s.RequestIdentity())
	has(machineID, data)
	write(hostKey, seed) // as the rest of that boot may
	boot(true, 1)
	has(data, CloneMark)
	boot(false, 1)
}

func TestFailedRenewalIsRepeated(t *testing.T) {
	for _, blocked := range []string{CloneMark, "lib/corebox/machine-id"} {
		s := State(t.TempDir())
		for _, dir := range []string{filepath.Dir(CloneMark), blocked + "/obstacle"} {
			if err := os.MkdirAll(s.path(dir), 0o755); err != nil {
				t.Fatal(err)
			}
		}
		if err := s.RequestIdentity(); err != nil {
			t.Fatal(err)
		}
		for boot := range 2 {
			if requested, err := s.RenewIdentity(func() {}); !requested || err == nil {
				t.Errorf("boot %d with %s blocked: requested: %t, %v", boot, blocked, requested, err)
			}
		}
	}
}
