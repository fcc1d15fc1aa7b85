package runtime

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

func TestFreezeRepeatsOnlyOnCgroupV1(t *testing.T) {
	stuck := errors.New("unable to freeze")
	for _, c := range []struct {
		failure, want   error
		failures, calls int
		cgroupV2        bool
	}{
		{failure: stuck, failures: 3, calls: 4},
		{failure: stuck, failures: 1000, calls: freezeTries, want: stuck},
		{failure: stuck, failures: 3, calls: 1, want: stuck, cgroupV2: true},
		{failure: ErrEnded, failures: 3, calls: 1, want: ErrEnded},
	} {
		calls := 0
		err := freeze(func() error {
			calls++
			if calls > c.failures {
				return nil
			}
			return c.failure
		}, c.cgroupV2)
		if !errors.Is(err, c.want) || calls != c.calls {
			t.Errorf("after %d times %q: got %v in %d calls", c.failures, c.failure, err, calls)
		}
	}
}

func TestThawEndsAnUnfinishedFreeze(t *testing.T) {
	dir := t.TempDir()
	freezer := filepath.Join(dir, "freezer.state")
	state := fmt.Sprintf(`{"init_process_pid": "invalid", "cgroup_paths": {"freezer": %q}}`, dir)
	for path, text := range map[string]string{freezer: "FREEZING\n", filepath.Join(dir, "state.json"): state} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	_ = Runtime{Root: filepath.Dir(dir)}.Thaw(filepath.Base(dir)) // the container itself cannot be loaded
	if now, err := os.ReadFile(freezer); string(now) != "THAWED" {
		t.Errorf("the freezer is %q: %v", now, err)
	}
}
