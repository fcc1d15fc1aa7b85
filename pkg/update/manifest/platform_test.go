package manifest

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/update/payload"
)

// published returns a valid release.
func published(version string) Release {
	hash := strings.Repeat("a", 64)
	return Release{
		Image:    payload.Image{Version: version, RootHash: hash},
		Payloads: []Payload{{Path: version + "/full.payload", Info: payload.Info{Size: 1, SHA256: hash}}},
	}
}

func TestPlatformOf(t *testing.T) {
	for osRelease, want := range map[string]Platform{
		"ID=corebox\n": DefaultPlatform,
		"ARCHITECTURE=x86-64\nVARIANT_ID=default\n":  DefaultPlatform,
		"VARIANT_ID=\"metal\"\r\n":                   "x86-64/metal",
		"ARCHITECTURE='arm64'\n#VARIANT_ID=metal":    "arm64/default",
		"VARIANT_ID=../metal\n":                      "",
		"ARCHITECTURE=..\n":                          "",
		"VARIANT_ID=Metal\n":                         "",
		"VARIANT_ID=" + strings.Repeat("m", 33) + "": "",
	} {
		if got, err := PlatformOf([]byte(osRelease)); got != want || (err == nil) != (want != "") {
			t.Errorf("%q: got %q, %v; want %q", osRelease, got, err, want)
		}
	}
}

func TestNodesSeeOnlyTheirPlatform(t *testing.T) {
	data, err := json.Marshal(Manifest{
		Format:         Format,
		Releases:       []Release{published("1")},
		OtherPlatforms: map[Platform][]Release{"x86-64/metal": {published("1"), published("2")}},
	})
	if err != nil {
		t.Fatal(err)
	}
	m, err := Parse(data)
	if err != nil {
		t.Fatal(err)
	}
	for platform, want := range map[Platform]int{DefaultPlatform: 1, "x86-64/metal": 2, "arm64/metal": 0, "": 0} {
		if view := m.For(platform); len(view.Releases) != want || view.OtherPlatforms != nil {
			t.Errorf("%q sees %+v, want %d releases", platform, view, want)
		}
	}
	var all []string
	for platform, r := range m.All() {
		all = append(all, string(platform)+" "+r.Image.Version)
	}
	if want := []string{"x86-64/default 1", "x86-64/metal 1", "x86-64/metal 2"}; !slices.Equal(all, want) {
		t.Errorf("got %q, want %q", all, want)
	}

	var before030 struct{ Releases []Release }
	if err := json.Unmarshal(data, &before030); err != nil || len(before030.Releases) != 1 {
		t.Errorf("a node that knows no platforms sees %+v, %v", before030, err)
	}
}

func TestOtherPlatformsAreValidated(t *testing.T) {
	for want, others := range map[string]map[Platform][]Release{
		"cannot use the platform": {"metal": {published("1")}},
		"among the other":         {DefaultPlatform: {published("1")}},
		"out of order":            {"x86-64/metal": {published("2"), published("1")}},
	} {
		if err := (Manifest{Format: Format, OtherPlatforms: others}).Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
