package composefile

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/flags"
	composecmd "github.com/docker/compose/v5/cmd/compose"
	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func golden(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("../../model/codec/testdata", name))
	require.NoError(t, err)
	return string(text)
}

// Other bytes would be another ID, so the first deploy after an upgrade would change an application whose files are the same.
func TestAProjectGivesTheServicesThatItGaveInThePreviousRelease(t *testing.T) {
	repository, _ := publish(t)
	const recorded = "127.0.0.1:45991/app"
	r := readerOf(t, map[string]string{
		"compose.yaml": strings.ReplaceAll(golden(t, "services.yaml"), recorded, repository),
		".env":         "PASSWORD=made-up-password\nWORD=schedule\n", "app.conf": "port 80\n", "owned": "key\n",
	})
	dir := filepath.Dir(r.request.Files[0])
	require.NoError(t, os.Chmod(filepath.Join(dir, "app.conf"), 0o644))
	require.NoError(t, os.Chmod(filepath.Join(dir, "owned"), 0o640))
	asHere := strings.NewReplacer(recorded, repository, `"uid":70,"gid":70`, fmt.Sprintf(`"uid":%d,"gid":%d`, os.Getuid(), os.Getgid()))

	loaded, err := r.load(t.Context(), io.Discard)
	require.NoError(t, err)
	require.Len(t, loaded.Services, 4)
	for _, s := range loaded.Services {
		text, err := json.Marshal(s.WithPasswordID(func([]byte) string { return "0123456789abcdef0123456789abcdef" }))
		require.NoError(t, err)
		require.Equal(t, asHere.Replace(golden(t, "0.9.0/service-"+s.Name+".json")), string(text))
	}
}

// 0.9.0 has computed config-hashes.txt. Each section begins with a release, and with its services that are on one node.
func TestAnUpgradeChangesNoConfigHash(t *testing.T) {
	sections := strings.Split(golden(t, "config-hashes.txt"), "# ")[1:]
	require.NotEmpty(t, sections)
	for _, section := range sections {
		title, want, _ := strings.Cut(section, "\n")
		release, names, _ := strings.Cut(title, " ")
		r := spec.Request{Document: "document"}
		for name := range strings.FieldsSeq(names) {
			s, err := project.ParseService(project.Pack([]byte(golden(t, release+"/service-"+name+".json"))))
			require.NoError(t, err)
			r.Services = append(r.Services, spec.Decode(s))
		}
		require.Equal(t, want, configHashes(t, r), title)
	}
}

// configHashes returns what `docker compose config --hash` prints for the services of a node.
func configHashes(t *testing.T, r spec.Request) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), spec.ComposeFile)
	require.NoError(t, os.WriteFile(file, spec.Render("shop", "/secrets", r), 0o600))
	var out strings.Builder
	docker, err := command.NewDockerCli(command.WithCombinedStreams(&out))
	require.NoError(t, err)
	require.NoError(t, docker.Initialize(&flags.ClientOptions{Hosts: []string{"unix:///nonexistent"}, ConfigDir: t.TempDir()}))
	cmd := &cobra.Command{Use: "docker", TraverseChildren: true}
	cmd.AddCommand(composecmd.RootCommand(docker, &composecmd.BackendOptions{}))
	cmd.SetArgs([]string{"compose", "--file", file, "--project-directory", "/", "config", "--hash", "*"})
	require.NoError(t, cmd.ExecuteContext(t.Context()))
	return out.String()
}
