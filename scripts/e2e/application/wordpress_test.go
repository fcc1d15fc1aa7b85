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
	mariadbPackages   = "mariadb-server bash coreutils sed"
)

// wordpress is Debian's WordPress with its MariaDB. A note is a post that links to an uploaded file.
type wordpress struct{ *owner }

func (w wordpress) pushImages() (old, upgraded string) {
	web := w.layer(map[string]string{"entrypoint": "testdata/wordpress/wordpress.sh", "migrate": "testdata/wordpress/migrate.sh"})
	db := w.layer(map[string]string{"entrypoint": "testdata/wordpress/mariadb.sh"})
	config := v1.Config{Cmd: []string{"entrypoint"}, Env: []string{"PATH=/usr/local/bin:/usr/sbin:/usr/bin:/bin"}}
	for _, age := range []string{"old", "new"} {
		w.pushLayers("wordpress:"+age, config, web, w.debian(age, wordpressPackages))
		w.pushLayers("mariadb:"+age, config, db, w.debian(age, mariadbPackages))
	}
	bad := config
	bad.Cmd = []string{"migrate"}
	w.pushLayers("wordpress:bad", bad, web, w.debian("old", mariadbPackages), w.debian("old", wordpressPackages))
	return "old", "new"
}

// requireDamage finds that every page has gone from 200 to 500, although the container keeps running.
func (w wordpress) requireDamage(failure string) {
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

	tables := w.appctl(w.dir, "exec", "db", "mariadb", "-uexampleuser", "-pexamplepass", "exampledb", "-e", "SHOW TABLES")
	require.Contains(w.T, tables, "wp_users")
	require.NotContains(w.T, tables, "wp_posts")
	require.NotContains(w.T, w.appctl(w.dir, "exec", "wordpress", "ls", "/var/www/html/wp-content"), "uploads")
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
	page, err := w.post(wordpressURL+"wp-admin/install.php?step=2", "application/x-www-form-urlencoded", form.Encode())
	w.Check(err)
	require.Contains(w.T, page, "Success!")
}

// A structure is one in a response of XML-RPC.
type structure struct {
	Members []struct {
		Name  string `xml:"name"`
		Value string `xml:"value>string"`
	} `xml:"member"`
}

func (s structure) member(name string) string {
	for _, member := range s.Members {
		if member.Name == name {
			return member.Value
		}
	}
	return ""
}

// A result of XML-RPC may be one structure, or a list of them.
type result struct {
	One  structure   `xml:"params>param>value>struct"`
	List []structure `xml:"params>param>value>array>data>value>struct"`
}

// call uses XML-RPC, as a blogging client does. The members are those of the method's last parameter.
func (w wordpress) call(method string, members map[string]string) (r result, err error) {
	var last string
	for name, value := range members {
		last += fmt.Sprintf("<member><name>%s</name><value>%s</value></member>", name, value)
	}
	request := "<methodCall><methodName>" + method + "</methodName><params>"
	for _, value := range []string{"1", "author", wordpressPassword, "<struct>" + last + "</struct>"} {
		request += "<param><value>" + value + "</value></param>"
	}
	response, err := w.post(wordpressURL+"xmlrpc.php", "text/xml", request+"</params></methodCall>")
	if err != nil {
		return r, err
	}
	if !strings.Contains(response, "<params>") {
		return r, fmt.Errorf("%s: %.500s", method, response)
	}
	err = xml.Unmarshal([]byte(response), &r)
	return r, err
}

func (w wordpress) publish(title string) error {
	bits := "<base64>" + base64.StdEncoding.EncodeToString([]byte(title)) + "</base64>"
	upload, err := w.call("wp.uploadFile", map[string]string{"name": title + ".txt", "type": "text/plain", "bits": bits})
	if err != nil {
		return err
	}
	_, err = w.call("wp.newPost", map[string]string{"post_title": title, "post_excerpt": upload.One.member("url"), "post_status": "publish"})
	return err
}

func (w wordpress) published() map[string]string {
	posts, err := w.call("wp.getPosts", map[string]string{"number": "100000"})
	w.Check(err)
	files := map[string]string{}
	for _, post := range posts.List {
		files[post.member("post_title")] = post.member("post_excerpt")
	}
	return files
}

func (w wordpress) versions() []string {
	var feed struct {
		Generator string `xml:"channel>generator"`
	}
	w.Check(xml.Unmarshal([]byte(w.visit(wordpressURL+"?feed=rss2")), &feed))
	return []string{feed.Generator, w.appctl(w.dir, "exec", "db", "mariadbd", "--version")}
}
