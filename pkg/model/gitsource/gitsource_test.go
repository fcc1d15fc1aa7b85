package gitsource

import (
	"encoding/json"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// stored reads a golden file, which must have every field, and come back unchanged.
func stored[T Record | Details | Dossier](t *testing.T, name string) (value T) {
	t.Helper()
	text, err := os.ReadFile("testdata/" + name)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &value))
	again, err := json.Marshal(value)
	require.NoError(t, err)
	require.Equal(t, strings.TrimSpace(string(text)), string(again))
	requireFilled(t, reflect.ValueOf(value))
	return value
}

func requireFilled(t *testing.T, v reflect.Value) {
	t.Helper()
	for field, value := range v.Fields() {
		require.False(t, value.IsZero(), "the golden file lacks %s", field.Name)
		if results, is := reflect.TypeAssert[map[string]Result](value); is {
			requireFilled(t, reflect.ValueOf(results["shop"]))
		}
		if value.Kind() == reflect.Struct && field.Type != reflect.TypeFor[time.Time]() {
			requireFilled(t, value)
		}
	}
}

func TestTheStoredFormatStays(t *testing.T) {
	r := stored[Record](t, "record.json")
	require.Equal(t, r.State.Source, r.Settings.Source())
	require.Equal(t, NeedsConsent, r.State.Attempt.Outcome)
	require.Equal(t, "commit 1111111 (ann@example.com)", r.State.Applied.AsAuthor())
	require.Equal(t, []Outcome{"applying", "applied", "invalid", "delayed", "failed"}, []Outcome{Applying, Applied, Invalid, Delayed, Failed})
}

func TestTheRecordOfTheFirstFormatOpens(t *testing.T) {
	text, err := os.ReadFile("testdata/record-0.10.0.json")
	require.NoError(t, err)
	var old Record
	require.NoError(t, json.Unmarshal(text, &old))
	want := stored[Record](t, "record.json")
	want.Settings.IsPaused, want.State.Attempt.IsAsked, want.State.Read, want.State.Results = false, false, "", nil
	want.Settings.SOPSKey = ""
	require.Equal(t, want, old)
	require.Equal(t, "text", stored[Details](t, "details.json").Error)
}

func TestAConsentCoversOnlyWhatWasShown(t *testing.T) {
	r, shop := stored[Record](t, "record.json"), stored[Dossier](t, "dossier.json")
	all := Dossiers{"shop": shop, "blog": {Risks: []Risk{{ID: "first"}, {ID: "other"}}}}
	code := shop.ApprovalCode("shop")
	next, groups, err := r.Approve(code, all)
	require.NoError(t, err)
	require.Equal(t, []string{"shop"}, groups)
	require.Equal(t, Approval{Risks: []string{"first", "second"}}, next.Approval)
	require.Equal(t, r.Settings.Request, next.Request, "or what has failed would run again")
	require.Zero(t, next.Requesting().Approval)

	_, _, err = r.Approve(code+",blog", all)
	require.Error(t, err)
	_, _, err = r.Approve(code, Dossiers{"shop": {Risks: append(shop.Risks, Risk{ID: "third"})}})
	require.Error(t, err)
	r.State.Results["shop"] = Result{Outcome: Invalid}
	_, _, err = r.Approve(code, all)
	require.Error(t, err)
}

func TestACommitIsOverOnlyIfAllItsGroupsAre(t *testing.T) {
	for other, want := range map[Outcome]Outcome{Applied: Failed, Applying: Delayed, Paused: Delayed, Delayed: Delayed, NeedsConsent: NeedsConsent, Invalid: Invalid} {
		require.Equal(t, want, Worst(map[string]Result{"a": {Outcome: Failed}, "b": {Outcome: other}}))
	}
	require.Equal(t, Applied, Worst(nil))
}

func TestARecoveryKeepsTheSettingsButNoConsent(t *testing.T) {
	r := stored[Record](t, "record.json")
	want := Record{Settings: r.Settings, State: State{Source: r.State.Source, Applied: r.State.Applied, Groups: map[string]string{"shop": ""}, Results: map[string]Result{}}}
	want.Settings.Approval = Approval{}
	require.Equal(t, want, r.Lasting())
	r.State.Attempt.Outcome, r.State.Results["shop"] = Failed, Result{Outcome: Failed, Before: 7}
	require.Equal(t, Failed, r.Lasting().State.Attempt.Outcome)
	require.Equal(t, Result{Outcome: Failed}, r.Lasting().State.Results["shop"])
	r.Settings.IsPaused = false
	require.False(t, r.IsActive(), "it is a rehearsal")
}

func TestAnotherURLGetsNoCredential(t *testing.T) {
	s := stored[Record](t, "record.json").Settings
	require.Equal(t, s, s.ForURL(s.URL))
	next := s.ForURL("https://other.example.com/fleet")
	require.Empty(t, next.Secret+next.CA)
	require.Equal(t, s.Signers, next.Signers)
	require.Equal(t, "main production", next.Branch+" "+next.Path)
	require.NoError(t, next.Check())
}

func TestURLs(t *testing.T) {
	for text, want := range map[string]Location{
		"https://h/a/b.git/":     {Address: "h:443", Path: "/a/b.git"},
		"https://[::1]:8443/a":   {Address: "[::1]:8443", Path: "/a"},
		"git@h:a/b.git":          {IsSSH: true, User: "git", Address: "h:22", Path: "a/b.git"},
		"git@[::1]:/a":           {IsSSH: true, User: "git", Address: "[::1]:22", Path: "/a"},
		"ssh://git@h:2222/~/a.b": {IsSSH: true, User: "git", Address: "h:2222", Path: "~/a.b"},
	} {
		got, err := ParseURL(text)
		require.NoError(t, err, text)
		require.Equal(t, want, got)
	}
	for want, texts := range map[error]string{
		errPlain:       "http://h/a HTTP://h/a git://h/a",
		errCredentials: "https://token@h/a https://u:token@h/a https://h/a?token ssh://u:token@h/a u:token@h:a",
		errForm:        "/srv/a file:///srv/a ssh://h/a https://h https:///a https://h:0/a https://h:99999/a git@h:-u https://h/a\x1b",
	} {
		for text := range strings.FieldsSeq(texts) {
			_, err := ParseURL(text)
			require.ErrorIs(t, err, want, text)
		}
	}
}

func TestSettingsThatCannotWork(t *testing.T) {
	for want, change := range map[string]func(*Settings){
		"branch":       func(s *Settings) { s.Branch = "main\n0000" },
		"no directory": func(s *Settings) { s.Path = "../fleet" },
		"--interval":   func(s *Settings) { s.Interval = 0 },
		"host key":     func(s *Settings) { s.URL, s.Secret = "git@h:a", "key" },
		"private key":  func(s *Settings) { s.URL, s.HostKeys = "git@h:a", []string{"key"} },
		"only for SSH": func(s *Settings) { s.HostKeys = []string{"key"} },
	} {
		s := Settings{}.ForURL("https://h/a")
		require.NoError(t, s.Check())
		change(&s)
		require.ErrorContains(t, s.Check(), want)
	}
}

func TestADirectoryHasOneOriginWithoutALogin(t *testing.T) {
	for _, url := range []string{
		"https://git.test/ops/fleet", "https://ci:token@Git.test:8443/ops/fleet.git/", "git@git.test:ops/fleet.git", "git.test:/ops/fleet",
		"ssh://git@git.test:2222/ops/fleet.git", "https://git.test/ops/fleet?token=token", "https://ci:to/k%en@git.test/ops/fleet",
	} {
		require.Equal(t, "git.test/ops/fleet//prod", Origin(url, "prod/"), url)
		require.Equal(t, "git.test/ops/fleet", Origin(url, ""), url)
	}
	require.Equal(t, "/srv/a:b//prod", Origin("/srv/a:b.git", "prod"))
	require.Equal(t, "https://git.test/fleet, default branch, directory .", Settings{URL: "https://git.test/fleet"}.Source())
}
