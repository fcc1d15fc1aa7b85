package engine

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/flags"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
)

func TestANodeReadsAsManyPortsAsAProjectMayHave(t *testing.T) {
	const most = 20_000
	var ports []string
	for number := 10_000; number < 10_000+most; number++ {
		ports = append(ports, fmt.Sprintf(`{"mode":"ingress","host_ip":"192.0.2.1","target":%d,"published":"%[1]d","protocol":"udp"}`, number))
	}
	s := newSite(t)
	text := `{"services":{"turn":{"image":"turn","ports":[` + strings.Join(ports, ",") + `]}}}`
	require.NoError(t, state.Write(s.l, spec.ComposeFile, []byte(text)))
	docker, err := command.NewDockerCli(command.WithCombinedStreams(io.Discard))
	require.NoError(t, err)
	require.NoError(t, docker.Initialize(flags.NewClientOptions()))

	e := New(docker, s.l)
	require.NoError(t, e.load(t.Context(), spec.Request{}))
	require.Len(t, e.project.Services["turn"].Ports, most)
}
