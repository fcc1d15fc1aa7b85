package manifest

import (
	"strings"
	"testing"
)

// A mirror writes each file to its Path, and a page links to it.
func TestFilesNeedNoQuoting(t *testing.T) {
	hash := strings.Repeat("a", 64)
	for file, valid := range map[File]bool{
		{Name: "corebox_1.0~rc1-amd64.deb", Size: 1, SHA256: hash}: true,
		{Name: strings.Repeat("a", 200), SHA256: hash}:             true,
		{Name: strings.Repeat("a", 201), SHA256: hash}:             false,
		{SHA256: hash}:                          false,
		{Name: "a/../../b", SHA256: hash}:       false,
		{Name: "a b", SHA256: hash}:             false,
		{Name: "..", SHA256: hash}:              false,
		{Name: "-a", SHA256: hash}:              false,
		{Name: "a", Size: -1, SHA256: hash}:     false,
		{Name: "a", SHA256: "../.." + hash[5:]}: false,
	} {
		r := published("1")
		r.Files = []File{file}
		if err := (Manifest{Format: Format, Releases: []Release{r}}).Validate(); (err == nil) != valid {
			t.Errorf("%+v: %v", file, err)
		}
	}
}
