package supply

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"testing"
	"time"

	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestOnlyTheFormerDefaultOfResticIsReplaced(t *testing.T) {
	with := func(name string) project.Service {
		return project.Service{Images: []project.Image{{Name: name}}, DeclaredTasks: project.Tasks{Backup: &project.Backup{}}}
	}
	require.True(t, hasFormerRestic(with(project.FormerRestic)))
	require.True(t, hasFormerRestic(project.Service{Inherited: &project.Backup{Image: &project.Image{Name: project.FormerRestic}}}))
	require.False(t, hasFormerRestic(with("restic/restic:0.18.1")))
	require.False(t, hasFormerRestic(project.Service{}))
}

func TestAFailedPullOfResticIsRepeatedAfterAnHour(t *testing.T) {
	pulls, isReachable, hasImage := 0, false, false
	engine := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if path.Base(r.URL.Path) == "create" {
			pulls++
			hasImage = isReachable && r.FormValue("fromImage")+":"+r.FormValue("tag") == project.DefaultRestic
		}
		if !hasImage {
			http.Error(w, "no route to host", http.StatusInternalServerError)
			return
		}
		_, _ = io.WriteString(w, "{}")
	}))
	defer engine.Close()
	boxd, err := client.New(client.WithHost("tcp://"+engine.Listener.Addr().String()), client.WithAPIVersion("1.44"))
	require.NoError(t, err)
	file := local.Root(t.TempDir()).Path(resticFailureFile)
	require.NoError(t, os.MkdirAll(path.Dir(file), 0o700))
	pullsAfter := func(wait time.Duration) int {
		pullDefaultRestic(t.Context(), boxd, file, time.Now().Add(wait))
		return pulls
	}

	require.Equal(t, 1, pullsAfter(0))
	cause, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Contains(t, string(cause), "no route to host")
	isReachable = true
	require.Equal(t, 1, pullsAfter(resticRetry/2))
	require.Equal(t, 2, pullsAfter(2*resticRetry))
	require.NoFileExists(t, file)
	require.Equal(t, 2, pullsAfter(4*resticRetry), "the engine has the image")
}
