package main

import (
	"crypto/sha256"
	"fmt"
	"io"
	"log"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-containerregistry/pkg/registry"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/pkg/update/payload/payloadtest"
	"github.com/corebox-os/corebox/pkg/update/release"
	"github.com/corebox-os/corebox/scripts/internal/publisher"
)

// standInGH records its changes, and answers from files. The curl beside it reads what it has uploaded.
const standInGH = `#!/bin/sh -e
cd "$(dirname "$0")"
case $* in
'api '*--paginate | 'api user'*) exec cat "./$(echo "${2#repos/Owner/fork}" | tr / _).json" ;;
'auth token') echo token; exit ;;
'secret list'*) exec cat secrets ;;
'secret set'*) cat >"$5.secret" ;;
'release upload'*) [ ! -e full ]; mkdir -p "$3"; cp "$4" "$3"; set -- "$1" "$2" "$3" "${4##*/}" ;;
esac
echo "$@" $(cat) >>changes
`

const standInCurl = `#!/bin/sh
exec cp "$(dirname "$0")/${4#https://github.com/Owner/fork/releases/download/}" "$3"
`

type fakeGitHub struct {
	t   *testing.T
	dir string
}

func newFakeGitHub(t *testing.T) fakeGitHub {
	g := fakeGitHub{t, t.TempDir()}
	t.Setenv("PATH", g.dir+":"+os.Getenv("PATH"))
	t.Setenv("GITHUB", "Owner/fork")
	for name, text := range map[string]string{
		"gh": standInGH, "curl": standInCurl, "changes": "",
		".json":              `{"default_branch": "trunk", "permissions": {"admin": true}}`,
		"_environments.json": `{"environments": []}`,
		"_environments_publish_deployment-branch-policies.json": `{"total_count": 0}`,
		"_environments_renew_deployment-branch-policies.json":   `{"total_count": 1}`,
		"_actions_permissions.json":                             `{"enabled": false}`,
		"_actions_workflows_publish.yml.json":                   `{"state": "disabled_manually"}`,
		"_actions_workflows_renew.yml.json":                     `{"state": "active"}`,
		"_pages.json":                                           `{"build_type": "workflow", "html_url": "https://owner.example/fork/"}`,
		"_releases.json":                                        `[]`,
	} {
		g.write(name, text)
	}
	return g
}

func (g fakeGitHub) write(name, text string) {
	require.NoError(g.t, os.WriteFile(filepath.Join(g.dir, name), []byte(text), 0o755))
}

// changes returns those since the last call.
func (g fakeGitHub) changes() string {
	defer g.write("changes", "")
	return strings.ReplaceAll(contentOf(g.t, g.dir+"/changes"), "api repos/Owner/fork", "")
}

func TestChannelOnGitHub(t *testing.T) {
	need.Long(t)
	r, keys := inCheckout(t), t.TempDir()
	g := newFakeGitHub(t)
	server := httptest.NewServer(registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	defer server.Close()
	setChannel(t, "oci+"+server.URL+"/fork", "", keys)

	g.write("_environments.json", `{"environments": [{"name": "publish"}]}`)
	g.write("secrets", keysVariable+"\tyesterday\n")
	require.ErrorContains(t, r.setUp(), "has those of a channel")
	g.write("secrets", "")
	require.NoError(t, r.setUp())
	const limited = `--method PUT --input - {"deployment_branch_policy": {"protected_branches": false, "custom_branch_policies": true}}`
	require.Equal(t, `/environments/publish `+limited+`
/environments/publish/deployment-branch-policies --method POST --input - {"name":"trunk","type":"branch"}
secret set COREBOX_PUBLISH_KEYS --env publish
/environments/renew `+limited+`
secret set COREBOX_PUBLISH_KEYS --env renew
/pages --method POST --input - {"build_type": "workflow"}
variable set COREBOX_PAGES --body yes
variable set COREBOX_REGISTRY --body `+server.Listener.Addr().String()+`
variable set COREBOX_PUBLISH --body yes
/actions/permissions --method PUT --input - {"enabled": true}
workflow enable publish.yml
workflow enable renew.yml
workflow enable pages.yml
`, g.changes())
	require.Equal(t, contentOf(t, keys+"/renew.secret"), contentOf(t, g.dir+"/renew.secret"))

	t.Setenv(keysVariable, contentOf(t, g.dir+"/publish.secret"))
	j, err := r.newJob()
	require.NoError(t, err)
	require.NoError(t, os.CopyFS(".", fstest.MapFS{"tools/bin/corebox": {Data: []byte("tool")}, "files/a~1.iso": {Data: []byte("iso")}}))
	for _, arch := range []string{"amd64", "arm64"} {
		require.NoError(t, exec.Command("tar", "-czf", "files/corebox-linux-"+arch+".tar.gz", "tools").Run())
	}
	require.NoError(t, j.at(func(release.Summary) error {
		_, err := j.signer.Add(t.Context(), payloadtest.Slot(t, "1", nil), release.AddOptions{Schedule: release.Schedule{Channels: []string{stable}}, Files: "files"})
		return err
	}))

	const tag = "stable-1-x86-64-default"
	g.write("full", "")
	require.Error(t, r.pages())
	require.Regexp(t, `^/actions/workflows/renew.yml/enable .*\nrelease create `+tag+` --draft .*\n$`, g.changes())
	require.NoDirExists(t, pagesDir)

	require.NoError(t, os.Remove(g.dir+"/full"))
	listed := `[{"tag_name": "` + tag + `", "draft": %v, "assets": [{"name": "a.1.iso", "digest": "sha256:%x"}]}]`
	g.write("_releases.json", fmt.Sprintf(listed, true, sha256.Sum256([]byte("iso"))))
	require.NoError(t, r.pages())
	require.Regexp(t, `^.*enable.*\n(release upload `+tag+` (corebox|SHA256SUMS).*\n){4}release edit `+tag+` --draft=false --latest=true\n$`, g.changes())
	require.Contains(t, contentOf(t, pagesDir+"/index.html"), `"https://github.com/Owner/fork/releases/download/`+tag+`/a.1.iso"`)
	t.Setenv("PREFIX", t.TempDir())
	output, err := exec.Command("sh", pagesDir+"/install.sh").CombinedOutput()
	require.NoError(t, err, "%s", output)
	require.Equal(t, "tool", contentOf(t, os.Getenv("PREFIX")+"/bin/corebox"))

	g.write("_releases.json", fmt.Sprintf(listed, false, ""))
	require.NoError(t, j.at(func(release.Summary) error { return j.signer.Pause("1") }))
	require.NoError(t, r.pages())
	require.Regexp(t, `^.*enable.*\nrelease edit `+tag+` --draft=true\n$`, g.changes())
	require.NotContains(t, contentOf(t, pagesDir+"/index.html"), tag)
}

func TestOnlyGitHubsRegistryGetsTheToken(t *testing.T) {
	s := setup{run: inCheckout(t)}
	g := newFakeGitHub(t)
	require.NoError(t, publisher.Settings{
		URL: "oci://" + githubRegistry + "/upstream/os", Destination: "oci://" + githubRegistry + "/upstream/os", GitHub: "upstream/os",
		Platforms: publisher.Platforms(), PromoteAfter: "1d", Keep: 1,
	}.Write())
	var err error
	s.settings, err = wantedSettings(os.Getenv)
	require.NoError(t, err)
	g.write("user.json", "X-Oauth-Scopes: repo")
	require.ErrorContains(t, s.signIn(), "gh auth refresh --scopes write:packages")
	g.write("user.json", "X-Oauth-Scopes: repo, write:packages")
	require.NoError(t, s.signIn())
	require.Regexp(t, "^oci://.*:token@"+githubRegistry+"/owner/fork$", s.destination)

	s.settings.Destination = "oci://" + githubRegistry + ".example.com/os"
	require.NoError(t, s.signIn())
	require.Equal(t, s.settings.Destination, s.destination)
}
