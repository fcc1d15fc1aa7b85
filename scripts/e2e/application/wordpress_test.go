//go:build full

package application

import (
	"encoding/base64"
	"encoding/xml"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/require"
)

const (
	wordpressURL      = "https://first.test/"
	wordpressPassword = "of-the-author"
	wordpressPackages = "wordpress wordpress-theme-twentytwentythree php-xml"
)

// wordpress is Debian's WordPress with its MariaDB. A note is a post that links to an uploaded file.
type wordpress struct{ *owner }

func (w wordpress) pushImages() (old, upgraded string) {
	web := w.layer(map[string]string{"entrypoint": "testdata/wordpress/wordpress.sh"})
	db := w.layer(map[string]string{"entrypoint": "testdata/wordpress/mariadb.sh"})
	config := func(volume, signal string) v1.Config {
		return v1.Config{
			Cmd: []string{"entrypoint"}, Volumes: map[string]struct{}{volume: {}}, StopSignal: signal,
			Env: []string{"PATH=/usr/local/bin:/usr/sbin:/usr/bin:/bin"},
		}
	}
	for _, age := range []string{"old", "new"} {
		w.pushLayers("wordpress:"+age, config("/var/www/html", "SIGWINCH"), web, w.debian(age, wordpressPackages))
		w.pushLayers("mariadb:"+age, config("/var/lib/mysql", ""), db, w.debian(age, "mariadb-server bash coreutils sed"))
	}
	broken := config("/var/www/html", "SIGWINCH")
	broken.Env = append(broken.Env, "MISSING_MODULE=mysqli")
	w.pushLayers("wordpress:broken", broken, web, w.debian("old", wordpressPackages))
	return "old", "new"
}

// deployBrokenImage takes every page from 200 to 500, with an image whose PHP lacks a module. Its container keeps running.
func (w wordpress) deployBrokenImage() {
	file := w.Read(w.dir + "/compose.yaml")
	w.Write(w.dir+"/compose.yaml", strings.Replace(file, "wordpress:${VERSION}", "wordpress:broken", 1))
	defer w.Write(w.dir+"/compose.yaml", file)
	failure := w.failingAppctl("deploy", "--yes", "--timeout", "2m")
	require.Contains(w.T, failure, "https://first.test responds with 500")
	require.Contains(w.T, failure, "nothing was reverted") // the image may have migrated the data
	for _, page := range []string{"", "?feed=rss2", "wp-login.php"} {
		require.Equal(w.T, http.StatusInternalServerError, request(w.browser, wordpressURL+page).status, page)
	}

	status := w.failingAppctl("status")
	require.Contains(w.T, status, "wordpress: failing")
	require.Contains(w.T, status, "problem: https://first.test responds with 500")
	problems, err := w.nodectl("problems")
	w.Check(err)
	require.Contains(w.T, problems, "https://first.test responds with 500")
}

// debian returns a layer with packages. testdata/prepare.sh must name the same ones.
func (s *site) debian(age, packages string) v1.Layer {
	return s.layerOf(strings.TrimSpace(s.Host("sh", "testdata/debian.sh", age, packages)))
}

func (w wordpress) setUp() {
	form := url.Values{
		"weblog_title": {"Blog"}, "user_name": {"author"}, "admin_email": {"author@first.test"},
		"admin_password": {wordpressPassword}, "admin_password2": {wordpressPassword},
	}
	require.Contains(w.T, w.post(wordpressURL+"wp-admin/install.php?step=2", "application/x-www-form-urlencoded", form.Encode()), "Success!")
}

// call uses XML-RPC, as a blogging client does. The members are those of the method's last parameter.
func (w wordpress) call(method string, members map[string]string) string {
	var last string
	for name, value := range members {
		last += fmt.Sprintf("<member><name>%s</name><value>%s</value></member>", name, value)
	}
	request := "<methodCall><methodName>" + method + "</methodName><params>"
	for _, value := range []string{"1", "author", wordpressPassword, "<struct>" + last + "</struct>"} {
		request += "<param><value>" + value + "</value></param>"
	}
	response := w.post(wordpressURL+"xmlrpc.php", "text/xml", request+"</params></methodCall>")
	require.Contains(w.T, response, "<params>")
	return response
}

func (w wordpress) publish(title string) {
	var upload struct {
		Members []struct {
			Name  string `xml:"name"`
			Value string `xml:"value>string"`
		} `xml:"params>param>value>struct>member"`
	}
	bits := "<base64>" + base64.StdEncoding.EncodeToString([]byte(title)) + "</base64>"
	w.Check(xml.Unmarshal([]byte(w.call("wp.uploadFile", map[string]string{"name": title + ".txt", "type": "text/plain", "bits": bits})), &upload))
	for _, member := range upload.Members {
		if member.Name == "url" {
			w.call("wp.newPost", map[string]string{"post_title": title, "post_excerpt": member.Value, "post_status": "publish"})
		}
	}
}

// A feed is the blog's RSS.
type feed struct {
	Generator string `xml:"channel>generator"`
	Posts     []struct {
		Title   string `xml:"title"`
		Excerpt string `xml:"description"`
	} `xml:"channel>item"`
}

func (w wordpress) feed() (f feed) {
	w.Check(xml.Unmarshal([]byte(w.visit(wordpressURL+"?feed=rss2")), &f))
	return f
}

func (w wordpress) published() (titles []string) {
	for _, post := range w.feed().Posts {
		if post.Title == "Hello world!" { // every new blog has it
			continue
		}
		require.Equal(w.T, post.Title, w.visit(post.Excerpt))
		titles = append(titles, post.Title)
	}
	return titles
}

func (w wordpress) versions() []string {
	return []string{w.feed().Generator, w.appctl(w.dir, "exec", "db", "mariadbd", "--version")}
}
