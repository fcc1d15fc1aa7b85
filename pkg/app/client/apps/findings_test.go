package apps

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
)

// commit applies a directory as the follower does, without any consent.
func (c *cluster) commit(number int, files directory) error {
	r := at(number)
	r.Dir, r.Log = c.t.TempDir(), io.Discard
	for name, text := range files {
		require.NoError(c.t, os.MkdirAll(filepath.Dir(filepath.Join(r.Dir, name)), 0o755))
		require.NoError(c.t, os.WriteFile(filepath.Join(r.Dir, name), []byte(text), 0o600))
	}
	client := c.nodectl()
	client.Author = "commit " + r.Commit.ID
	change, err := client.ProposeDirectory(c.t.Context(), r)
	if err != nil {
		return err
	}
	_, err = change.Run(c.t.Context())
	return err
}

func blogWithPages(pages string) directory {
	return directory{"blog.yaml": `{"services": {}, "File": {"Web": "1", "Pages": "` + pages + `"}}`}
}

func TestOnlyAFileThatCameFromGitMayGoUnasked(t *testing.T) {
	c := newCluster(t)
	c.mustApply(blogWithPages("about index key"), at(1), "blog 1 rolled out") // from a work tree, which has an ignored file
	require.ErrorContains(t, c.commit(1, blogWithPages("about index")), "deletes files that never came from Git: ./www/key")
	require.NoError(t, c.commit(2, blogWithPages("about index key")), "which stores no revision")
	require.NoError(t, c.commit(3, blogWithPages("about index")))
	require.NoError(t, c.commit(4, blogWithPages("index")))
}

func TestAQuadletDirectoryKeepsTheFilesThatGitIgnores(t *testing.T) {
	c := newCluster(t)
	const container = "[Container]\nImage=web:1\nEnvironmentFile=web.env\n"
	byHand := butane("", "/etc/containers/systemd/web.container", container, "/etc/containers/systemd/web.env", "A=1")
	c.mustApply(directory{"web.bu": byHand}, ApplyRequest{}, "web 1 rolled out")
	require.ErrorContains(t, c.commit(1, directory{"web/web.container": container}), "never came from Git: /etc/containers/systemd/web.env")
	pointer := "version https://git-lfs.github.com/spec/v1\noid sha256:" + strings.Repeat("0", 64) + "\nsize 5\n"
	require.ErrorContains(t, c.commit(1, directory{"web/web.container": container, "web/web.env": pointer}), "web.env: it is a pointer of Git LFS")
	require.ErrorContains(t, c.commit(1, directory{"web/web.container": container, "web/web.env": "A=ENC[AES256_GCM,data:Zm9v,iv:YmFy,tag:YmF6,type:str]"}), "web.env: it is encrypted")
	require.ErrorContains(t, c.commit(1, directory{"web.bu": pointer}), "pointer of Git LFS")
}

func TestAConfigThatLetsNobodyInNeedsConsentOnce(t *testing.T) {
	c := newCluster(t)
	closed := directory{"base.bu": butane("", "/etc/nologin", "")}
	require.ErrorContains(t, c.apply(closed, ApplyRequest{}).err, "keeps everybody from logging in")
	c.mustApply(closed, ApplyRequest{Yes: true}, "base 1 rolled out")
	c.mustApply(directory{"base.bu": butane("", "/etc/nologin", "", "/etc/motd", "closed")}, ApplyRequest{}, "base 2 rolled out")
}

func TestASecretNamesTheFollowedProjectThatTakesItsVariables(t *testing.T) {
	c := followingBlog(t)
	errStored := errors.New("it is stored")
	set := func(name, value string) (output string) {
		client := c.nodectl()
		client.Say = func(line string) { output += line + "\n" }
		err := client.SetSecret(t.Context(), plan.Intent{Verb: plan.Rotate, Secret: name}, []byte(value), func() error { return errStored })
		require.ErrorIs(t, err, errStored)
		return output
	}
	require.Equal(t, "blog: the cluster deploys web again, with the new PASSWORD\n", set("blog.env", "A=1\nPASSWORD=new"))
	require.Empty(t, set("blog.env", "A=1"))
	require.Empty(t, set("other.env", "PASSWORD=new"))
}

func TestABriefUpgradeFitsInTwelveLines(t *testing.T) {
	c := newCluster(t)
	c.succeed(deploy(func(*file) {}))
	upgrade := func(image string, isBrief bool) string {
		cmd := deploy(func(f *file) { f.DB, f.Web = image, image })
		cmd.IsBrief = isBrief
		return c.outputOf(cmd)
	}
	brief, verbose := upgrade("2", true), upgrade("3", false)
	const ofCommandLine = 4 // the cluster and the table
	require.LessOrEqual(t, strings.Count(brief, "\n")+1+ofCommandLine, 12, brief)
	require.Contains(t, brief, "backs up db first")
	for _, detail := range []string{"data of db", "backing up db first", "backed up db", `n\d: service db `} {
		require.NotRegexp(t, detail, brief)
		require.Regexp(t, detail, verbose)
	}
}
