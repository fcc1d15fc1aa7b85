package composefile

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/engine"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/projecttest"
)

// accept does what `group set` and one node do with a project, but for its images and containers.
func accept(t *testing.T, r *reader) error {
	loaded, err := r.read(t.Context())
	if err != nil {
		return err
	}
	l := projectdir.Local{Root: t.TempDir(), Group: r.request.Group}
	require.NoError(t, os.MkdirAll(l.DefinitionPath(""), 0o700))
	var a project.Assignment
	for i, s := range loaded.Services {
		projecttest.Set(&s, "image", json.RawMessage(`"pinned"`))
		plain, err := json.Marshal(s)
		require.NoError(t, err)
		packed := project.Pack(plain)
		switch {
		case len(packed) > project.MaxDefinitionBytes:
			return fmt.Errorf("service %s has %d bytes", s.Name, len(packed))
		case !loaded.Placements[i].Matches(project.Facts(nil, "n1", "", true)):
			return fmt.Errorf("service %s needs the labels %s", s.Name, loaded.Placements[i].Constraints)
		case len(s.Secrets) > 0:
			return fmt.Errorf("service %s needs the cluster's secrets %v", s.Name, s.Secrets)
		}
		require.NoError(t, os.WriteFile(l.DefinitionPath(s.Name), packed, 0o600))
		a.Services = append(a.Services, project.Assigned{Name: s.Name, DefinitionID: s.Name})
	}
	request, err := observe.Request(l, a, spec.Trial)
	require.NoError(t, err)
	node := engine.New(r.docker, l)
	if err := node.Define(t.Context(), request, nil); err != nil {
		return fmt.Errorf("on the node: %w", err)
	}
	onNode, err := node.Project(t.Context())
	require.NoError(t, err)
	// Apart from what a group adds or moves, the node must read each key as this host did.
	for name, here := range r.project.Services {
		there := onNode.Services[name]
		there.Labels, there.Networks, there.Volumes, there.CustomLabels = here.Labels, here.Networks, here.Volumes, here.CustomLabels
		there.Image, there.PullPolicy, there.Build, there.Develop, there.Profiles = here.Image, here.PullPolicy, here.Build, here.Develop, here.Profiles
		there.EnvFiles, there.SecurityOpt = here.EnvFiles, here.SecurityOpt
		if here.Deploy != nil {
			there.Deploy.Placement = here.Deploy.Placement
		}
		want, err := json.Marshal(here)
		require.NoError(t, err)
		got, err := json.Marshal(there)
		require.NoError(t, err)
		if string(got) != string(want) {
			return fmt.Errorf("service %s differs on the node:\n%s\n%s", name, want, got)
		}
	}
	return nil
}

func TestANodeReadsEachKeyAsOneHostDoes(t *testing.T) {
	file := filepath.Join(t.TempDir(), "compose.yaml")
	require.NoError(t, os.WriteFile(file, []byte(`
services:
  web:
    image: a
    command: 'sh -c "echo $$HOME \u007f \u0085 \u2028 é 😀"'
    entrypoint: []
    environment: {EMPTY: "", UNSET: , "YES": "yes", DATE: "2020-01-01", OCTAL: "010", DOLLAR: "a$$b$${c}"}
    healthcheck: {test: "true", interval: 1m30s, retries: 2}
    ulimits: {nproc: 100, nofile: {soft: 1, hard: 2}}
    mem_limit: 5g
    cpus: 0.5
    extra_hosts: ["gateway:host-gateway"]
    ports: ["80", "127.0.0.1:53:53/udp", "8000-8002:8000-8002"]
    devices: [/dev/null:/dev/other]
    secrets: [{source: token, mode: 0440, uid: "5"}]
    deploy: {resources: {limits: {cpus: "0.5", memory: 5g}}, restart_policy: {condition: on-failure, delay: 5s}}
    depends_on: {db: {condition: service_started, restart: true}}
  db: {image: a, network_mode: host}
secrets: {token: {environment: TOKEN}}
`), 0o600))
	t.Setenv("TOKEN", "value")
	require.NoError(t, accept(t, testReader(t, project.LoadRequest{Files: []string{file}})))
}
