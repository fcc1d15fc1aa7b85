package plan

import (
	"io/fs"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/projecttest"
)

// shipping returns an application that mounts ./certs. Its files are pairs of a name and a content; without any, the directory is missing.
func shipping(isReadOnly bool, files ...string) State {
	s := project.Service{Name: "web"}.WithMount(project.VolumeEntry{Type: "bind", Source: "./" + project.FilesDir + "/project/certs", Target: "/certs", ReadOnly: isReadOnly})
	if !isReadOnly {
		s.Data = []string{"./certs"}
	}
	if len(files) > 0 {
		s.Files = []project.File{{Path: "project/certs", Mode: fs.ModeDir}}
	}
	for at := 0; at < len(files); at += 2 {
		s.Files = append(s.Files, project.File{Path: "project/certs/" + files[at], Data: []byte(files[at+1])})
	}
	return State{Name: "shop", Services: []Service{{Service: s, Nodes: []string{"n1"}}}}
}

func TestACommitNeedsConsentToLoseAFileThatNoCommitHasHad(t *testing.T) {
	now, none := shipping(true, "ca", "1", "key", "2"), map[string]bool{}
	ofCommit := map[string]bool{"project/certs": true, "project/certs/ca": true}
	lost, missing := Risk{Kind: FilesLost, Service: "web", Object: "./certs/key"}, Risk{Kind: SourceMissing, Service: "web", Object: "./certs"}
	for name, c := range map[string]struct {
		Facts
		want []Risk
	}{
		"an ignored file":             {Facts{Now: now, Wanted: shipping(true, "ca", "1"), Committed: none}, []Risk{lost}},
		"a file of an earlier commit": {Facts{Now: now, Wanted: shipping(true, "ca", "1"), Committed: map[string]bool{"project/certs/key": true}}, nil},
		"the owner's own directory":   {Facts{Now: now, Wanted: shipping(true, "ca", "1")}, nil},
		"an edit and a rename":        {Facts{Now: now, Wanted: shipping(true, "ca", "3", "moved", "2"), Committed: none}, nil},
		"a missing source":            {Facts{Now: now, Wanted: shipping(true)}, []Risk{missing}},
		"the last file of a commit":   {Facts{Now: shipping(true, "ca", "1"), Wanted: shipping(true), Committed: ofCommit}, nil},
		"an ignored file beside it":   {Facts{Now: now, Wanted: shipping(true), Committed: ofCommit}, []Risk{lost}},
		"that of a new service":       {Facts{Wanted: shipping(true)}, []Risk{missing}},
		"one that was missing before": {Facts{Now: shipping(true), Wanted: shipping(true), Committed: none}, nil},
		"data that the node keeps":    {Facts{Now: shipping(false, "key", "2"), Wanted: shipping(false), Committed: none}, nil},
	} {
		require.Equal(t, c.want, risksOfFiles(c.Facts), name)
	}
}

func TestARiskOfANodeNeedsConsentAndItsWarningDoesNot(t *testing.T) {
	f, i := Facts{Now: shipping(false), Wanted: shipping(false)}, Intent{Verb: Apply}
	f.Lines = []Line{{Node: "n1", Service: "web", Text: "leaves a network"}, {Node: "n1", Service: "web", Text: "starts empty", IsRisk: true}}
	p := Make(f, i)
	require.Len(t, p.Needing(i), 1)
	require.Equal(t, []string{"n1: service web starts empty"}, p.RiskTexts(advice.Words{}))
}

func TestOnlyTheClosedPortOfADatabaseNeedsConsent(t *testing.T) {
	for image, want := range map[string]Kind{"postgres:17": DatabaseCloses, "nginx:1": PortCloses} {
		closed := project.Service{Name: "one", Images: []project.Image{{Name: image}}}
		projecttest.Set(&closed, "image", []byte(`"`+image+`"`))
		open := closed
		projecttest.Set(&open, "ports", []byte(`[{"target": 5432, "published": "5432", "protocol": "tcp", "host_ip": "0.0.0.0"}]`))
		require.Equal(t, []Kind{want}, kindsOf(Make(Facts{Now: State{Services: []Service{{Service: open}}}, Wanted: State{Services: []Service{{Service: closed}}}}, Intent{})), image)
	}
}

func TestASecretWithVariablesNamesWhatItRedeploys(t *testing.T) {
	with := func(name, image, variables string, hidden ...string) Service {
		s := project.Service{Name: name, Images: []project.Image{{Name: image}}, Data: []string{"the volume " + name}, Hidden: hidden}
		projecttest.Set(&s, "image", []byte(`"`+image+`"`))
		projecttest.Set(&s, "environment", []byte(variables))
		return Service{Service: s}
	}
	now := State{Name: "shop", Services: []Service{
		with("db", "postgres:17", `{"POSTGRES_PASSWORD": "first"}`, "first"),
		with("web", "web:1", `{"URL": "postgres://shop:first@db"}`, "first"),
		with("mail", "mail:1", `{"TOKEN": "one"}`, "one"),
	}}
	before, inserted := []byte("PASSWORD=first\nTOKEN=one\n"), map[string]string{"PASSWORD": "first"}
	r := now.RedeployFor(before, []byte("TOKEN=one\nPASSWORD='second'\n"), inserted)
	require.Equal(t, []string{"PASSWORD"}, r.Variables)
	require.Equal(t, []string{"db", "web"}, r.Services)
	require.Equal(t, []Kind{PasswordIgnored}, kindsOf(r.Plan))

	r = now.RedeployFor(before, []byte("PASSWORD=first\nTOKEN=two"), inserted)
	require.Equal(t, []string{"mail"}, r.Services, "through its env_file")
	require.Empty(t, r.Plan.Risks)
	require.Empty(t, now.RedeployFor(nil, before, inserted).Services, "a new secret with the values of the last deploy")
}
