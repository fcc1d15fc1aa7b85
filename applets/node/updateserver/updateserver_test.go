package updateserver

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/kv/tlsfile"
	"github.com/corebox-os/corebox/pkg/testbed/clitest"
	"github.com/corebox-os/corebox/pkg/update/release"
)

func TestMain(m *testing.M) {
	applet := cli.Applet{Name: "updateserver", Main: Main}
	clitest.Main(m, cli.Table{applet}, func(argv []string) int { return applet.Run(cli.Called(argv)) })
}

func TestPauseOverTLSSurvivesSIGKILL(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, (&release.Repository{Dir: "www", Keys: release.NewKeys("keys", "secret")}).Init(release.InitOptions{Root: release.Quorum{Keys: 1}}))
	files, err := tlsfile.SelfSigned(t.TempDir(), []string{"127.0.0.1"}, time.Hour, time.Now())
	require.NoError(t, err)
	certificate, err := os.ReadFile(files.Cert)
	require.NoError(t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(certificate)
	client := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}

	var token string
	session := func(method, path string, end syscall.Signal) error {
		cmd := exec.CommandContext(t.Context(), "updateserver", "--repo", "www", "--listen", "127.0.0.1:0", "--tls-cert", files.Cert, "--tls-key", files.Key)
		log, err := cmd.StderrPipe()
		require.NoError(t, err)
		require.NoError(t, cmd.Start())
		line, err := bufio.NewReader(log).ReadString('\n')
		require.NoError(t, err)
		if token == "" {
			token, err = release.ReadSecret("updateserver-state/admin-token")
			require.NoError(t, err)
		}
		request, err := http.NewRequest(method, regexp.MustCompile(`https://[\d.:]+`).FindString(line)+path, nil)
		require.NoError(t, err)
		request.Header.Set("Authorization", "Bearer "+token)
		response, err := client.Do(request)
		require.NoError(t, err)
		if body, err := io.ReadAll(response.Body); err != nil || !strings.Contains(string(body), `"paused":true`) {
			t.Errorf("%s %s: %s, %v", method, path, body, err)
		}
		require.NoError(t, response.Body.Close())
		require.NoError(t, cmd.Process.Signal(end))
		return cmd.Wait()
	}
	_ = session("POST", "/api/v1/groups/beta/pause", syscall.SIGKILL)
	require.NoError(t, session("GET", "/api/v1/groups/beta", syscall.SIGTERM))
}
