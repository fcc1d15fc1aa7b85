package engine

import (
	"cmp"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/reconcile/shipping"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/projecttest"
)

// A site is a node with a real disk and no engine. Its tests take files and mounts through observe, plan and delivery.
type site struct {
	t        *testing.T
	l        projectdir.Local
	document string
}

func newSite(t *testing.T) site {
	s := site{t, projectdir.Local{Root: t.TempDir(), Group: "shop"}, "document"}
	require.NoError(t, os.MkdirAll(s.l.Path(), 0o700))
	return s
}

// db takes mounts as NAME:TARGET[:ro], and files as NAME=CONTENT, below the project directory.
func db(words ...string) spec.Service {
	s := spec.Service{Changed: true, Replicas: 1, Service: &project.Service{Name: "db"}}
	var entries []spec.VolumeEntry
	for _, word := range words {
		if name, content, isFile := strings.Cut(word, "="); isFile {
			s.Files = append(s.Files, project.File{Path: "project/" + name, Mode: 0o644, Data: []byte(content)})
			continue
		}
		fields := strings.Split(word, ":")
		entries = append(entries, spec.VolumeEntry{Type: "bind", Source: spec.FilesPrefix + "project/" + fields[0], Target: fields[1], ReadOnly: len(fields) > 2})
		if filepath.Ext(fields[0]) == "" {
			s.Files = append(s.Files, project.File{Path: "project/" + fields[0], Mode: fs.ModeDir | 0o755})
		}
	}
	projecttest.Set(s.Service, "volumes", spec.Encode(entries))
	return s
}

func (s site) path(name string) string { return s.l.Path(project.FilesDir, "project", name) }

func (s site) write(name, content string) {
	require.NoError(s.t, os.MkdirAll(filepath.Dir(s.path(name)), 0o755))
	require.NoError(s.t, os.WriteFile(s.path(name), []byte(content), 0o600))
}

func (s site) read(name string) string {
	text, _ := os.ReadFile(s.path(name)) // a missing file reads as empty
	return string(text)
}

func (s site) observe(r spec.Request) *state.Facts {
	facts, err := observe.Observer{Local: s.l}.Observe(s.t.Context(), r)
	require.NoError(s.t, err)
	return facts
}

func (s site) plan(purpose spec.Purpose, one spec.Service) decide.Plan {
	if one.Consent != (project.Consent{}) {
		one.Consent.Revision = cmp.Or(one.Consent.Revision, 1+len(s.observe(spec.Request{}).Record.Consents.Spent))
	}
	p, err := decide.Make(s.observe(spec.Request{Purpose: purpose, Document: s.document, Services: []spec.Service{one}}), false)
	require.NoError(s.t, err)
	return p
}

// refusal returns why a trial of a service would be refused, or "".
func (s site) refusal(one spec.Service) string {
	if err := s.plan(spec.Trial, one).Refusal(); err != nil {
		return err.Error()
	}
	return ""
}

func (s site) run(one spec.Service) { s.carryOut(s.plan(spec.Trial, one)) }

func (s site) revert(one spec.Service) {
	s.document = "earlier"
	s.carryOut(s.plan(spec.Revert, one))
}

// carryOut delivers a plan's service, and records a container of it, which is then pruned.
func (s site) carryOut(p decide.Plan) {
	require.NoError(s.t, p.Refusal())
	require.NoError(s.t, p.Record.Save(s.l))
	one, facts := p.Services[0], s.observe(p.Request)
	require.NoError(s.t, shipping.Deliver(facts, one, decide.Treatments(facts)))
	facts = s.observe(p.Request)
	require.NoError(s.t, shipping.Sweep(facts, decide.Treatments(facts)))
	c := &state.Container{Service: one.Name, HasStarted: true}
	for _, m := range one.Mounts {
		c.Mounts, c.Targets = append(c.Mounts, m.MountedPlace), append(c.Targets, m.Target)
	}
	facts.Record.Note(state.Containers{c})
	require.NoError(s.t, facts.Record.Save(s.l))
}
