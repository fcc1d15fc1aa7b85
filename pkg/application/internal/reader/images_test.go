package reader

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/flags"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

func TestThisHostsCopyDoesNotReplaceAnImageOfARegistry(t *testing.T) {
	// It is an engine that has every image, and a registry that gives none.
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		inspects := strings.Contains(r.URL.Path, "/images/") && strings.HasSuffix(r.URL.Path, "/json")
		if !inspects && r.URL.Path != "/_ping" {
			w.WriteHeader(http.StatusForbidden)
		}
		_, _ = io.WriteString(w, "{}")
	}))
	defer server.Close()
	address := server.Listener.Addr().String()
	docker, err := command.NewDockerCli(command.WithCombinedStreams(io.Discard))
	must(t, err)
	must(t, docker.Initialize(&flags.ClientOptions{Hosts: []string{"tcp://" + address}, ConfigDir: t.TempDir()}))
	r, err := newReader(docker, project.LoadRequest{Pinned: map[string]string{address + "/db": "earlier"}})
	must(t, err)
	for name, want := range map[string]string{"db": "cannot resolve", "local": "cannot export"} {
		if _, err := (&pinner{reader: r}).resolve(t.Context(), address+"/"+name, ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", name, err, want)
		}
	}
}
