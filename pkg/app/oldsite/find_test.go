package oldsite

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// findOfPodman returns the project of a host on which podman-compose has created some containers of the service web.
func findOfPodman(t *testing.T, images string, names ...string) (*Site, error) {
	t.Helper()
	var all []string
	for _, name := range names {
		const format = `{"Name": %q, "Image": "1f", "Config": {"Labels": {%q: "blog", %q: "blog", %q: "web"}}}`
		all = append(all, fmt.Sprintf(format, name, projectLabel, podmanLabel, serviceLabel))
	}
	output := fmt.Sprintf("%s\n\"amd64\"\n[%s]\n%s", greeting, strings.Join(all, ","), images)
	login := func(ctx context.Context, _ ...string) *exec.Cmd { return exec.CommandContext(ctx, "echo", output) }
	return Find(t.Context(), login, "old", "", "blog")
}

func TestAProjectOfPodmanComposeIsFound(t *testing.T) {
	site, err := findOfPodman(t, `[{"Id": "1f"}]`, "blog_web_1", "blog_web_tmp4711")
	require.NoError(t, err)
	require.Len(t, site.Containers, 1)
	require.Equal(t, "blog_web_1", site.Containers[0].Name)
}

func TestTheReaderIsToldOfAnImageThatIsGone(t *testing.T) {
	for images, isGone := range map[string]bool{`[]`: true, `[{"Id": "1f"}]`: false} {
		site, err := findOfPodman(t, images, "blog_web_1")
		require.NoError(t, err)
		require.Equal(t, isGone, site.Services(t.Context())["web"].LacksImage)
	}
}
