package oldsite

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// findIn returns the project of a host whose docker prints these containers, each with the fields that follow its name.
func findIn(t *testing.T, volumes string, containers map[string]string) *Site {
	t.Helper()
	var all []string
	for name, fields := range containers {
		const format = `{"Name": "/%s", "Config": {"Labels": {%q: "blog", %q: %[1]q, %[4]q: "False"}}, %s}`
		all = append(all, fmt.Sprintf(format, name, projectLabel, serviceLabel, oneOffLabel, fields))
	}
	output := fmt.Sprintf("%s\n\"amd64\"\n[%s]\n[]\n%s", greeting, strings.Join(all, ","), volumes)
	login := func(ctx context.Context, _ ...string) *exec.Cmd { return exec.CommandContext(ctx, "echo", output) }
	site, err := Find(t.Context(), login, "old", "", "blog")
	require.NoError(t, err)
	return site
}

func TestTheContainersThatDockerStartsAtBoot(t *testing.T) {
	containers := map[string]string{}
	for _, policy := range []string{"no", "always", "unless-stopped", "on-failure"} {
		containers[policy] = fmt.Sprintf(`"State": {"Running": true}, "HostConfig": {"RestartPolicy": {"Name": %q}}`, policy)
	}
	require.Equal(t, []string{"always", "on-failure"}, findIn(t, "", containers).StartingAtBoot())
}

func TestAVolumeWithOptionsMayBeOnTheNetwork(t *testing.T) {
	const volumes = `[{"Name": "plain", "Driver": "local"}, {"Name": "share", "Driver": "local", "Options": {"type": "nfs"}}]`
	const mounts = `"Mounts": [{"Type": "volume", "Name": "plain", "Destination": "/a"}, {"Type": "volume", "Name": "share", "Destination": "/b"}]`
	found := findIn(t, volumes, map[string]string{"a": mounts}).Containers[0].Mounts
	require.True(t, found[0].IsOnDisk)
	require.False(t, found[1].IsOnDisk)
}

func TestTheReaderIsToldWhatAnotherServiceWrites(t *testing.T) {
	site := findIn(t, "", map[string]string{
		"app": `"Mounts": [{"Type": "bind", "Source": "/site/data", "Destination": "/data", "RW": true}]`,
		"web": `"Mounts": [{"Type": "bind", "Source": "/site/data/uploads", "Destination": "/uploads"}, {"Type": "bind", "Source": "/site/conf", "Destination": "/conf"}]`,
	})
	require.Equal(t, []string{"/uploads"}, site.Services(t.Context())["web"].Written)
}

func TestTheMembersOfTheOldNetworks(t *testing.T) {
	const networks = `"NetworkSettings": {"Networks": {"dbnet": {"Aliases": ["PG"]}, "bridge": {}}}`
	members := findIn(t, "", map[string]string{"db": `"State": {"Running": true}, ` + networks, "ended": networks}).Members()
	require.Len(t, members, 1)
	require.Equal(t, "blog", members[0].Application)
	require.Len(t, members[0].Endpoints, 1)
	require.Equal(t, []string{"db", "pg"}, members[0].Endpoints[0].Names)
}
