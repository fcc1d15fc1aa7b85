package esp

import "testing"

func TestEntry(t *testing.T) {
	for name, want := range map[string]Entry{
		"corebox_0.1.0+3.efi":     {Version: "0.1.0", Left: 3},
		"corebox_0.1.0+2-1.efi":   {Version: "0.1.0", Left: 2, Done: 1},
		"corebox_0.1.0+0-3.efi":   {Version: "0.1.0", Done: 3},
		"corebox_0.1.0.efi":       {Version: "0.1.0", Left: -1},
		"corebox_1.0~rc1-5+1.efi": {Version: "1.0~rc1-5", Left: 1},
	} {
		got, ok := ParseEntry(name)
		if !ok || got != want || got.String() != name {
			t.Errorf("ParseEntry(%s) = %+v (%s), %v", name, got, got, ok)
		}
		if armed := got.Armed(); armed.Left != Tries || armed.Done != 0 || armed.Version != want.Version {
			t.Errorf("%s armed is %s", name, armed)
		}
	}
	for _, name := range []string{"debian_1.efi", "corebox_.efi", "corebox_1+x.efi", "corebox_1+1-.efi", "corebox_1", "corebox_../x.efi", "corebox_1+99999999999.efi"} {
		if e, ok := ParseEntry(name); ok {
			t.Errorf("ParseEntry(%s) = %+v, want none", name, e)
		}
	}
}

func TestCompareVersions(t *testing.T) {
	sorted := []string{"0.9", "0.10", "1.0~rc1", "1.0~rc2", "1.0", "1.0.1", "1.0a", "2"}
	for i, a := range sorted {
		for j, b := range sorted {
			want := 0
			if i < j {
				want = -1
			} else if i > j {
				want = 1
			}
			if got := CompareVersions(a, b); got != want {
				t.Errorf("CompareVersions(%s, %s) = %d, want %d", a, b, got, want)
			}
		}
	}
}
