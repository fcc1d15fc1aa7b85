//go:build full

package application

import (
	"encoding/json"
	"fmt"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/require"
)

const (
	giteaURL      = "https://second.test/"
	giteaPassword = "of-the-author"
)

// gitea is conda-forge's Gitea with its Postgres. A note is a repository with one commit.
type gitea struct{ *owner }

func (g gitea) pushImages() (old, upgraded string) {
	g.pushPostgresVersion(17)
	for _, version := range []string{"1.25.4", "1.25.5"} {
		bin := g.conda("gitea="+version) + "/bin"
		layer := g.layer(map[string]string{"entrypoint": "testdata/gitea/gitea.sh"}, bin+"/gitea", bin+"/git", bin+"/git-receive-pack", bin+"/git-upload-pack", "/usr/bin/env", "/usr/bin/bash")
		g.push("gitea/gitea:"+version, layer, v1.Config{
			Cmd: []string{"entrypoint", "web"}, Env: []string{"PATH=/usr/local/bin:/usr/bin:/bin:" + bin},
		})
	}
	psql := g.conda("postgresql=17.10+pgvector") + "/bin/psql"
	g.push("gitea/gitea:bad", g.layer(map[string]string{"migrate": "testdata/gitea/migrate.sh"}, psql), v1.Config{
		Cmd: []string{"migrate", psql},
	})
	return "1.25.4", "1.25.5"
}

// requireDamage finds that the container exits after its migration.
func (g gitea) requireDamage(failure string) {
	require.Contains(g.T, failure, "service server keeps restarting")
	require.Contains(g.T, g.Nodes[0].Run("docker logs gitea-server-1"), "the repositories are gone")
}

func (g gitea) setUp() {
	g.appctl(g.dir, "exec", "server", "entrypoint", "admin", "user", "create", "--admin", "--must-change-password=false",
		"--username", "author", "--password", giteaPassword, "--email", "author@second.test")
}

func (g gitea) publish(title string) error {
	repository := fmt.Sprintf(`{"name": %q, "auto_init": true, "readme": "Default"}`, title)
	_, err := g.post("https://author:"+giteaPassword+"@second.test/api/v1/user/repos", "application/json", repository)
	return err
}

func (g gitea) published() map[string]string {
	files := map[string]string{}
	for page := 1; ; page++ {
		var found struct{ Data []struct{ Name string } }
		g.Check(json.Unmarshal([]byte(g.visit(fmt.Sprint(giteaURL, "api/v1/repos/search?page=", page))), &found))
		if len(found.Data) == 0 {
			return files
		}
		for _, repository := range found.Data {
			files[repository.Name] = giteaURL + "author/" + repository.Name + "/raw/branch/main/README.md"
		}
	}
}

func (g gitea) versions() []string { return []string{g.visit(giteaURL + "api/v1/version")} }
