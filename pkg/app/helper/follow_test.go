//go:build full

package helper_test

import (
	"encoding/pem"
	"net"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/testbed/gittest"
)

// serveGit gives the node a Git server on its loopback address, and the files ca.pem and token for it.
func (n *node) serveGit(git gittest.Repository) (url string) {
	server := httptest.NewUnstartedServer(git.Handler("canary-token"))
	require.NoError(n.t, server.Listener.Close())
	require.NoError(n.t, n.Do(func() (err error) {
		server.Listener, err = net.Listen("tcp", "127.0.0.1:0")
		return err
	}))
	server.StartTLS()
	n.t.Cleanup(server.Close)
	n.WriteFile("/ca.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	n.WriteFile("/token", "canary-token\n")
	return server.URL + "/fleet"
}

func TestAProjectFollowsARepository(t *testing.T) {
	t.Parallel()
	n := newLab(t, "role=any").first
	git := gittest.New(t)
	url := n.serveGit(git)
	const web = "x-corebox: {selector: role=any, settle: 1s}\nservices:\n  web: {image: 127.0.0.1:5000/app:1, command: sleep 9999, environment: {WORD: 'one ${PASSWORD}'}}\n"
	const db = "  db: {image: 127.0.0.1:5000/app:1, command: sleep 9999, volumes: ['rows:/rows']}\nvolumes: {rows: }\n"
	const word = "box exec shop-web-1 sh -c 'echo $WORD'"
	push := func(compose string, options ...string) string {
		git.Write("shop/compose.yaml", compose)
		return git.Commit("a change", options...)[:7]
	}
	n.WriteFile("/shop/compose.yaml", web+db)
	n.says("cd shop; PASSWORD=canary-by-hand appctl deploy 2>&1")
	first := push(strings.Replace(web, "one", "two", 1) + db)

	n.refuses("nodectl follow --retry", "follows no repository")
	n.refuses("nodectl follow "+strings.Replace(url, "https", "http", 1), "plain HTTP")
	n.refuses("nodectl follow "+url+" --interval 1s", "unknown CA")
	n.refuses("nodectl follow --ca ca.pem", "denies access")
	n.says("nodectl problems", "git repository: cannot read it")
	n.says("nodectl secret set git --no-nodes -f token; nodectl follow --secret git", "commit "+first, "every 1s")
	n.says(word, "two canary-by-hand")

	n.says("echo PASSWORD=canary-secret | nodectl secret set shop.env --no-nodes 2>&1")
	n.await("two canary-secret", word)

	n.refuses("nodectl secret delete shop.env", "for the variables of shop")
	n.refuses("nodectl secret delete git", "for its login to the repository")
	require.NotContains(t, n.says("nodectl secret list", "(none)"), "NONE")

	leaving := push(web + "    env_file: /etc/passwd\n")
	n.await("git group shop: commit "+leaving+" is invalid: shop/compose.yaml:", "nodectl problems")
	push(web + db + "include: [../../../../../../../etc/passwd]\n")
	n.await("is invalid: shop/compose.yaml:6", "nodectl problems")
	n.says("nodectl follow", "leads out of the repository")
	n.refuses("nodectl follow "+url, "the cluster keeps following")

	code := func(commit string) string {
		n.await("git group shop: commit "+commit+" needs consent", "nodectl problems")
		return regexp.MustCompile(`--approve \S+`).FindString(n.says("nodectl follow", "risk shop: "))
	}
	stale := code(push(web))
	approval := code(push(web + "# again\n"))
	n.refuses("nodectl follow "+stale, "not for the content and the risks that wait now")
	n.runs("shop-db-1 shop-web-1")
	n.says("nodectl follow " + approval)
	n.await("one canary-secret", word)
	n.runs("shop-web-1")

	n.refuses("cd shop; PASSWORD=x appctl deploy", "the cluster's secrets (shop.env)")
	n.says("cd shop; PASSWORD=x appctl deploy --yes 2>&1", "the next commit will replace this change")
	n.says("nodectl problems", "drift shop")

	key, public := gittest.Key(t)
	n.WriteFile("/signers", public)
	n.says("nodectl follow --signers signers", "it is not signed")
	git.Git("config", "gpg.format", "ssh")
	signed := push(strings.Replace(web, "one", "three", 1)+db, "-S"+key)
	n.await("commit "+signed, "nodectl follow | grep ^commit")
	n.says(word, "three canary-secret")

	said := n.says("nodectl events -o json; nodectl problems; nodectl follow -o json; kvctl get --prefix "+layout.Follow, "commit/"+signed, "approve shop")
	require.NotContains(t, said, "canary")
	n.says("nodectl follow --off; nodectl follow", "none")
	n.await("left= ", "keys=$(kvctl get --prefix --keys-only "+layout.Follow+"); echo left=$keys")
	n.says(word, "three canary-secret")
	require.NoDirExists(t, n.Root.Path("/var/cache/corebox/follow"))
	_, err := os.Stat(n.Root.Path("/run/corebox/secrets/git"))
	require.ErrorIs(t, err, os.ErrNotExist)
}

func TestARehearsalDoesNotFollow(t *testing.T) {
	t.Parallel()
	n := newLab(t, "role=any").first
	git := gittest.New(t)
	url := n.serveGit(git)
	n.says("kvctl put " + layout.Recovery + ` '{"rehearsal": true}'`)
	n.says("nodectl follow "+url, "because this cluster is a rehearsal")
	n.says("sleep 2; kvctl get --prefix --keys-only "+layout.Follow+" | grep -c .", "1")
}
