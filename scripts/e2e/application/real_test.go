//go:build full

package application

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A realApplication is somebody else's program with its database. Its Compose file is
// testdata/NAME/compose.yaml, in which the variable VERSION chooses the tags.
type realApplication interface {
	// pushImages returns the value of VERSION before the upgrade, and after it.
	pushImages() (old, upgraded string)
	// setUp does what its owner does after the first deploy.
	setUp()
	// publish stores a note, with one part in the database and one in a file.
	publish(title string)
	// published returns the titles of all notes, and fails if one lacks a part.
	published() []string
	// versions asks each program that the upgrade replaces.
	versions() []string
}

// An owner has one real application, and a browser.
type owner struct {
	*operator
	browser *http.Client
	dir     string // of the project, on the workstation
	app     realApplication
	titles  []string // of the notes that the application must have
}

// TestRealApplications takes each application through its life, on one cluster of two nodes.
func TestRealApplications(t *testing.T) {
	o := newPlainOperator(t, 2)
	o.pushRestic()
	o.startS3()
	browser := o.startHTTPS()
	run := func(name string, app func(*owner) realApplication) {
		t.Run(name, func(t *testing.T) {
			parent := o.T
			o.T = t
			defer func() { o.T = parent }()
			w := &owner{operator: o, browser: browser, dir: o.Dir + "/" + name}
			w.app = app(w)
			w.Write(w.dir+"/compose.yaml", w.Read("testdata/"+name+"/compose.yaml"))
			w.live()
		})
	}
	run("wordpress", func(w *owner) realApplication { return wordpress{w} })
	run("gitea", func(w *owner) realApplication { return gitea{w} })
}

// live has the steps. Each builds on those before it.
func (w *owner) live() {
	from, to := w.Nodes[0], w.Nodes[1]
	old, upgraded := w.app.pushImages()
	var firstVersions []string
	w.step("deploy", func() {
		w.choose(old)
		w.appctl(w.dir, "deploy", "--node", from.Name)
		w.app.setUp()
		firstVersions = w.app.versions()
	})
	w.step("upgrade", func() {
		w.choose(upgraded)
		w.appctl(w.dir, "deploy", "--yes")
		for _, version := range w.app.versions() {
			require.NotContains(w.T, firstVersions, version)
		}
		require.Contains(w.T, w.appctl(w.dir, "snapshots"), "by=deploy")
	})
	w.step("rollback", func() {
		w.appctl(w.dir, "rollback", "--yes")
		require.Equal(w.T, firstVersions, w.app.versions())
	})
	if blog, isWordPress := w.app.(wordpress); isWordPress {
		w.step("broken-image", func() {
			blog.deployBrokenImage()
			w.appctl(w.dir, "rollback", "--yes")
			require.Equal(w.T, firstVersions, w.app.versions())
		})
	}
	w.step("move", func() {
		w.appctl(w.dir, "move", "--to", to.Name)
		const databases = "docker ps -q -f label=com.docker.compose.service=db -f label=com.docker.compose.project="
		project := strings.TrimPrefix(w.dir, w.Dir+"/")
		require.Empty(w.T, from.Run(databases+project))
		require.NotEmpty(w.T, to.Run(databases+project))
	})
	w.step("restore", func() {
		w.appctl(w.dir, "backup")
		w.app.publish("regretted")
		w.appctl(w.dir, "restore", "--yes")
	})
	w.Step("remove", func() { w.appctl(w.dir, "rm", "--yes") })
}

// step follows some commands with the oracle. It does not wait, because a command that exits with 0 has had its effect.
func (w *owner) step(name string, commands func()) {
	w.Step(name, func() {
		commands()
		require.ElementsMatch(w.T, w.titles, w.app.published())
		w.app.publish("after-" + name)
		w.titles = append(w.titles, "after-"+name)
		require.ElementsMatch(w.T, w.titles, w.app.published())
		w.appctl(w.dir, "status")
	})
}

// failingAppctl returns the output of a command that must fail.
func (w *owner) failingAppctl(args ...string) string {
	w.T.Helper()
	output, err := w.commandIn(w.dir, append([]string{"appctl"}, args...)...).CombinedOutput()
	require.Error(w.T, err, "appctl %q:\n%s", args, output)
	w.T.Logf("appctl %q:\n%s", args, output)
	return string(output)
}

func (w *owner) choose(version string) {
	w.Write(w.dir+"/.env", fmt.Sprintf("VERSION=%s\nBACKUPS=%s\nBACKUP_PASSWORD=of-restic\nS3_KEY=%s\nS3_SECRET=%s\n", version, s3Bucket, s3User, s3Secret))
}

// visit returns a page.
func (w *owner) visit(url string) string {
	w.T.Helper()
	page, err := get(w.browser, url)
	w.Check(err)
	return page
}

// post returns the response to a request that must succeed.
func (w *owner) post(url, contentType, body string) string {
	w.T.Helper()
	response, err := w.browser.Post(url, contentType, strings.NewReader(body))
	w.Check(err)
	text, err := io.ReadAll(response.Body)
	w.Check(err)
	w.Check(response.Body.Close())
	require.Less(w.T, response.StatusCode, 300, "%s: %.500s", url, text)
	return string(text)
}
