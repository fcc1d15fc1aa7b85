package commandline

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWhatBoxHasPasses(t *testing.T) {
	for _, line := range []string{
		"", "--help", "help pod", "network help", "-v", "--log-level debug ps -aq", "run -dit --rm -p80:80 -e=A=b --net=host -h web -v /a:/a:ro,Z web --replace",
		"container run --name --replace web", "exec -it web ls --color", "stop --time 5 web", "rm web -f", "network ls -o json", "image ls",
		"compose --anything up", "run $OPTIONS --replace web", "$VERB --replace", "run --pull ${POLICY} web", "logs -- --replace", "load -i -",
	} {
		_, err := Parse("podman", strings.Fields(line))
		require.NoError(t, err, line)
	}
}

func TestWhatBoxLacksIsNamed(t *testing.T) {
	for line, want := range map[string]string{
		"pod create --name a":  "there is no 'podman pod': there are no pods",
		"stack deploy":         "no Swarm mode",
		"container exists web": "use inspect",
		"system reset":         "there is no 'podman system reset'",
		"rnu web":              `there is no command "rnu"`,
		"--remote ps":          "'podman' has no --remote",
		"stop web --ignore":    "'podman stop' has no --ignore",
		"run -dZ web":          "has no -Z",
		"run --cgroups=split --replace --tz UTC a":  "first), and no --tz",
		"run --userns keep-id web":                  "--userns=keep-id",
		"create --net pasta:-4 web":                 "--net=pasta:-4",
		"run --pull=newer web":                      "use always",
		"run --log-driver passthrough web":          "use json-file",
		"run -v /a:/a:ro,U web":                     "the options are",
		"run -v /run/podman/podman.sock:/s.sock ui": "/run/docker.sock",
	} {
		_, err := Parse("podman", strings.Fields(line))
		require.ErrorContains(t, err, want, line)
	}
}

func TestOptionsAreRead(t *testing.T) {
	c, err := Parse("box", strings.Fields("container run -diu500 --user=1 -u 2 web -u 3"))
	require.NoError(t, err)
	require.True(t, c.Runs())
	require.Equal(t, "[500 1 2]", fmt.Sprint(c.Values("-u", "--user")))
}

func FuzzParse(f *testing.F) {
	f.Add("run -dit -p= -= --=a -v a:b:U - web")
	f.Fuzz(func(_ *testing.T, line string) { _, _ = Parse("podman", strings.Split(line, " ")) })
}
