package project

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzAssignmentRef(f *testing.F) {
	for _, text := range []string{"", "abc", "abc+5", "abc+ffffffffffffffff+", "abc+0+", "abc+x"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		s := ParseAssignmentRef(text)
		if again := ParseAssignmentRef(s.String()); s.Services != 0 && again != s {
			t.Errorf("%q is %+v, and then %+v", text, s, again)
		}
	})
}

func FuzzRecords(f *testing.F) {
	f.Add(Manifest{Compose: Format, Services: []Entry{{DefinitionID: "a"}}}.Encode())
	f.Add([]byte(`{"name":"web","definition":{"image":"a"}}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		_, _ = ParseService(Pack(text))
		_, _ = FindLogin(text, "docker.io/library/a")
		if m, err := ParseManifest(text); err == nil && !IsManifest(m.Encode()) {
			t.Errorf("%q is not recognised after it was written", text)
		}
	})
}

func TestWhatALaterReleaseWroteIsRefused(t *testing.T) {
	for _, text := range []string{`{"compose":2}`, `{"compose":1,"services":[{"name":"db","spread":true}],"needs":["spread"]}`} {
		if _, err := ParseManifest([]byte(text)); err == nil || !strings.Contains(err.Error(), "later release") {
			t.Errorf("%s: got %v", text, err)
		}
	}
}

func TestFindLogin(t *testing.T) {
	config := []byte(`{"auths": {"https://index.docker.io/v1/": {"auth": "YTpiOmM="}, "r.example:5000": {"username": "u", "password": "p"}}}`)
	for image, want := range map[string]Login{
		"docker.io/library/a:1": {Username: "a", Password: "b:c"}, "r.example:5000/a": {Username: "u", Password: "p"}, "r.example/a": {},
	} {
		if got, err := FindLogin(config, image); got != want || err != nil {
			t.Errorf("%s: got %+v, %v", image, got, err)
		}
	}
}

func TestRedactHidesEachLineWhole(t *testing.T) {
	require.Equal(t, "[redacted], [redacted] and one", Redact("password, pass and one", []string{"pass", "one\npassword"}))
}
