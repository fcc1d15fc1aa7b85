package esp

import (
	"cmp"
	"slices"
	"testing"
	"testing/fstest"
)

func TestVersionSeparators(t *testing.T) {
	sorted := []string{"a", "0", "1~~", "1~rc1", "1", "1-a", "1-a.1", "1-1", "1^1", "1.B", "1.a", "1.ab", "1.0", "1.02", "1.10", "1a", "99999999999999999999"}
	for i, a := range sorted {
		for j, b := range sorted {
			if got := CompareVersions(a, b); got != cmp.Compare(i, j) {
				t.Errorf("CompareVersions(%s, %s) = %d", a, b, got)
			}
		}
	}
}

func TestLastResortAndOverrides(t *testing.T) {
	vars := fstest.MapFS{}
	for name, text := range map[string]string{
		"LoaderEntrySelected": "corebox-last-resort.conf", "StubImageIdentifier": `\EFI\Linux\corebox_2+0-3.efi`, "LoaderEntryDefault": "corebox_1.efi",
	} {
		data := make([]byte, 4)
		for _, c := range []byte(text + "\x00") {
			data = append(data, c, 0)
		}
		vars[name+"-"+loaderVendor] = &fstest.MapFile{Data: data}
	}
	if got, err := Overrides(vars); err != nil || !slices.Equal(got, []string{"corebox_1.efi"}) {
		t.Errorf("Overrides = %q, %v", got, err)
	}
}
