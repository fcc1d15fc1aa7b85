package checks

import (
	"go/scanner"
	"go/token"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/version"
)

// number matches a version with the parts of an address around it, so that an address is not taken for one.
var number = regexp.MustCompile(`\d+(\.\d+){2,}`)

// otherNumbers are the literals in which such a number is the version of something else.
var otherNumbers = map[string]string{
	"applets/containers/box/buildx.go": "the schema of Docker's plugins",
	"pkg/box/cri/runtime.go":           "the kubelet's interface",
	"scripts/checks/releases.go":       "the list of releases",
}

// namedReleases returns the tokens of a Go file that name a release where they must not. A test may have any version as
// an input, so only its comments count.
func namedReleases(name, text string, releases []string) (found []string) {
	base := path.Base(name)
	stem := strings.TrimSuffix(strings.TrimSuffix(strings.TrimSuffix(base, ".go"), "_test"), "_full")
	if stem == "stored" || stem == "previous" {
		return nil
	}
	mayHaveLiterals := strings.HasSuffix(base, "_test.go") || otherNumbers[name] != ""
	isRelease := func(text string) bool { return slices.Contains(releases, text) }

	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile(name, -1, len(text)), []byte(text), nil, scanner.ScanComments)
	for {
		_, kind, literal := s.Scan()
		if kind == token.EOF {
			return found
		}
		counts := kind == token.COMMENT || kind == token.STRING && !mayHaveLiterals
		if counts && slices.ContainsFunc(number.FindAllString(literal, -1), isRelease) {
			found = append(found, literal)
		}
	}
}

func TestOnlyTheFilesForOtherReleasesNameOne(t *testing.T) {
	releases := append(Releases(), strings.TrimSpace(read(t, "VERSION")))
	for _, name := range files(t, ".go") {
		for _, text := range namedReleases(name, read(t, name), releases) {
			t.Errorf("%s names a release in %.120s\n\tState today's rule without it. Code that opens stored data belongs in stored.go, and code for version.Previous in previous.go.", name, text)
		}
	}
}

func TestWhatCountsAsNamingARelease(t *testing.T) {
	const comment, literal = "// Release 0.8.0 ignores it.", `const message = "upgrade to v0.8.0"`
	for _, c := range []struct {
		name, text string
		isRefused  bool
	}{
		{"a/a.go", comment, true},
		{"a/a.go", literal, true},
		{"a/a_test.go", comment, true},
		{"a/restored.go", comment, true},
		{"pkg/box/cri/runtime.go", comment, true},
		{"a/a_test.go", literal, false},
		{"a/stored.go", comment, false},
		{"a/stored_full_test.go", comment, false},
		{"a/previous.go", literal, false},
		{"a/a.go", "// 10.0.8.0/24, 0.8.0.1, restic 0.18.0 and 10.8.0", false},
	} {
		require.Equal(t, c.isRefused, len(namedReleases(c.name, c.text, []string{"0.8.0"})) > 0, "%s: %s", c.name, c.text)
	}
}

func TestThePreviousReleaseIsTheLastOne(t *testing.T) {
	all := Releases()
	require.Equal(t, all[len(all)-1], version.Previous, "delete what exists only for version.Previous, and then change that")
	require.Equal(t, version.Previous+"\n", read(t, "rootfs/usr/lib/corebox/upgrades-from"))
}
