//go:build full

package helper_test

import (
	"context"
	"io"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	openShop   = `https: "shop.test:8080", https-redirect: www.shop.test`
	lockedShop = openShop + `, https-auth: {user: team, password: "${PASSWORD}"}`
	// oddPassword has the syntax of Caddy, of Compose and of HTTP.
	oddPassword = `{env.HOME}:"$x ü`
)

// curl returns the command that prints the response of the first proxy, with its head.
func (w *internet) curl(host, path, options string) string {
	return "curl -sik --max-time 3 --resolve " + host + ":443:" + w.proxies[0].Address.String() + " " + options + " 'https://" + host + path + "'"
}

// withoutLeaks fails if a visitor without a password gets a page of shop.test from any version but the public version.
func (w *internet) withoutLeaks(public string, work func()) {
	ctx, stop := context.WithCancel(w.t.Context())
	var visitors sync.WaitGroup
	defer visitors.Wait()
	defer stop()
	for _, reconnects := range []bool{true, false} {
		browser := w.browser(w.proxies[0], reconnects)
		browser.Timeout = time.Second
		visitors.Go(func() {
			for pace := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-pace {
				response, err := browser.Get("https://shop.test/")
				if err != nil {
					continue
				}
				page, err := io.ReadAll(response.Body)
				_ = response.Body.Close() // it was only read
				if err == nil && response.StatusCode == http.StatusOK && string(page) != public+" for "+w.Address.String() {
					w.t.Errorf("a visitor without a password got %q", page)
					return
				}
			}
		})
	}
	work()
}

func TestHTTPSWithARedirectAndTrustedProxies(t *testing.T) {
	t.Parallel()
	w := newInternet(t, 1)
	self := w.Address.String()
	t.Log(w.sh(w.write("shop", "s1", openShop+", https-trusted-proxies: [198.51.100.0/24, '2001:db8::/32']")))
	browser := w.browser(w.proxies[0], true)
	browser.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	response, err := browser.Get("https://www.shop.test/a%2Fb/c?d=e&f={env.HOME}")
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
	require.Equal(t, http.StatusPermanentRedirect, response.StatusCode)
	require.Equal(t, "https://shop.test/a%2Fb/c?d=e&f={env.HOME}", response.Header.Get("Location"))
	w.says("appctl https", "www.shop.test shop n1")
	w.refuses(w.write("blog", "b1", `https: "blog.test:8080", https-redirect: www.shop.test`), "the name www.shop.test belongs to shop")
	w.refuses(w.write("blog", "b1", `https: "blog.test:8080", https-redirect: blog.test`), "has the name blog.test twice")
	w.refuses(w.write("shop", "s1", `https: "shop.test:8080"`), "www.shop.test will no longer be served", "add --yes")

	w.says(w.write("blog", "b1", `https: "blog.test:8080", https-trusted-proxies: `+self))
	for headers, client := range map[string]string{
		``:                                 self,
		`-H 'X-Forwarded-For: 192.0.2.77'`: "192.0.2.77",
		`-H 'X-Forwarded-For: 10.6.6.6, 2001:db8::7'`:                    "2001:db8::7",
		`-H 'X-Forwarded-For: 10.6.6.6' -H 'X-Forwarded-For: 192.0.2.7'`: "192.0.2.7",
		`-H 'X-Forwarded-For: {env.XDG_DATA_HOME}'`:                      self,
	} {
		w.says(w.curl("blog.test", "/", headers)+"; echo ';'", "b1 for "+client+";")
		w.says(w.curl("shop.test", "/", headers)+"; echo ';'", "s1 for "+self+";")
	}

	t.Log("a pipeline sets a password, and changes it")
	for _, password := range []string{"one", "two"} {
		w.says(w.write("blog", "b1", `https: "blog.test:8080", https-auth: {user: team, password: `+password+`}`)+" --credentials "+w.proxies[0].Root.Path("/ci"), "x-corebox.https")
		w.await("b1 for", w.curl("blog.test", "/", "-u team:"+password))
	}
	w.says(w.curl("blog.test", "/", "-u team:one"), "HTTP/2 401")
}

func TestHTTPSWithAPassword(t *testing.T) {
	t.Parallel()
	const login = "-u 'team:" + oddPassword + "'"
	w := newInternet(t, 1)
	n := w.proxies[0]
	w.WriteFile("/shop/.env", "PASSWORD='"+oddPassword+"'\n")
	w.says(w.write("shop", "s1", openShop))
	w.withoutLeaks("s1", func() {
		printed := w.sh(w.write("shop", "s2", lockedShop))
		t.Log(printed)
		t.Log(w.sh(w.curl("shop.test", "/", "")))
		w.says(w.curl("shop.test", "/", "-u team:wrong"), "HTTP/2 401")
		w.says(w.curl("shop.test", "/", login), "s2 for")
		require.NotContains(t, w.says(w.curl("shop.test", "/headers", login), "User-Agent"), "Authorization")
		w.says(w.curl("www.shop.test", "/a", ""), "location: https://shop.test/a")
		w.says("cd shop; appctl deploy; appctl status", "unchanged")

		t.Log("the check gets behind the password, and a revert keeps it")
		w.refuses(w.write("shop", "s2", lockedShop+", https-check: /die")+" --timeout 15s", "502")
		w.refuses(w.write("shop", "s3", openShop), "shop.test will be served to everybody", "add --yes")
		w.refuses("appctl -p shop rollback 1", "this removes the password of shop.test")
		w.refuses(w.write("shop", "bad", openShop)+" --yes", "this version is broken")
		w.says(w.write("shop", "s2", lockedShop))
		w.says(w.curl("shop.test", "/", login), "s2 for")

		printed += w.sh("appctl -p shop history; appctl -p shop status -o json; appctl -p shop history -o json; appctl logs -p corebox-https; appctl logs -p shop")
		printed += n.sh("kvctl --endpoints 127.0.0.1:2379 get --prefix /corebox/") // with the role application
		require.Contains(t, printed, "locked:shop-web-")
		require.NotRegexp(t, `env\.HOME|e2Vudi5IT01F|\$2a\$|Bearer`, printed)
	})

	t.Log("a proxy that was stopped does not start with its last routes")
	w.says(w.write("shop", "s3", openShop) + " --yes")
	w.await("s3 for", w.curl("shop.test", "/", ""))
	const saved = `echo "saved=$(find . -name autosave.json -o -name routes.json | wc -l)"`
	n.await("saved=2", saved)
	w.says("appctl -p corebox-https stop --yes")
	n.await("saved=0", saved)
	w.withoutLeaks("s3", func() { // the deploy starts the proxy before it stores its revision
		const fromSecret = openShop + ", https-auth: {user: team, secret: door}"
		w.refuses(w.write("shop", "s4", fromSecret), "needs the secret door with its password")
		w.says("echo sesame | nodectl secret set door --all; cd shop; appctl deploy")
		w.says(w.curl("shop.test", "/", "-u team:sesame"), "s4 for")
		w.refuses(`printf 'a\nb' | nodectl secret set door`, "https://shop.test cannot use the new value")
		w.says("echo other | nodectl secret set door")
		w.await("s4 for", w.curl("shop.test", "/", "-u team:other"))
		w.says(w.curl("shop.test", "/", "-u team:sesame"), "HTTP/2 401")
		w.refuses("nodectl secret delete door", "needed by https://shop.test")
		w.says("nodectl secret delete door --force")
		w.await("does not have the secret door", "appctl -p shop status")
		w.says(w.curl("shop.test", "/", "-u team:other"), "HTTP/2 503")
	})
}

func TestARestoreBringsThePasswordBack(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	w := newInternet(t, 1)
	w.pushPrograms("restic:1", "cp "+v.restic+" bin", "", "/usr/bin/env")
	w.WriteFile("/shop/.env", "PASSWORD=sesame-1\n")
	w.WriteFile("/shop/compose.override.yaml", `services: {db: {image: 127.0.0.1:5000/app:1, `+politely+`, volumes: [/rows], x-corebox: {backup: {`+v.settings("db")+`}}}}`)
	w.withoutLeaks("", func() {
		w.says(w.write("shop", "s1", lockedShop) + "; appctl exec db sh -c 'echo paid >/rows/order'; appctl backup; appctl rm -y; appctl restore --yes")
		w.await("s1 for", w.curl("shop.test", "/", "-u team:sesame-1"))
	})
}

func TestAPasswordHoldsAfterAFallback(t *testing.T) {
	t.Parallel()
	released := programsOf(t, fallbackRelease)
	w := newInternet(t, 1)
	w.WriteFile("/shop/.env", "PASSWORD=sesame-1\n")
	w.says(w.write("shop", "s1", openShop))
	w.says(w.write("shop", "s2", lockedShop))
	w.withoutLeaks("", func() {
		for _, programs := range []string{released, ""} {
			w.proxies[0].bootInto(programs)
			w.await("s2 for", w.curl("shop.test", "/", "-u team:sesame-1"))
		}
	})
}
