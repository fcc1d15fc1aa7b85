//go:build full

package helper_test

import "testing"

func TestHTTPSByPath(t *testing.T) {
	t.Parallel()
	w := newInternet(t, 1)
	deploy := func(web, api string) string {
		w.WriteFile("/shop/compose.yaml", `
x-corebox: {settle: 0s}
services:
  api: {image: 127.0.0.1:5000/site:2, command: site, environment: {VERSION: api}, x-corebox: {`+api+`}}
  web: {image: 127.0.0.1:5000/site:2, command: site, environment: {VERSION: web}, x-corebox: {`+web+`}}`)
		return "cd shop; appctl deploy"
	}
	const root, api = `https: "shop.test:8080"`, `https: "shop.test/api:8080", https-strip-prefix: true`
	first, second := deploy(root, api), w.write("blog", "b1", `https: "blog.test:8080"`) // both have to start the proxy
	t.Log(w.says("("+first+") & first=$!; ("+second+") && wait $first", "api: https://shop.test/api", "web: https://blog.test"))
	w.says(w.curl("shop.test", "/apiary", ""), "web for")
	w.says(w.curl("shop.test", "/api/x", ""), "api for")
	w.says(w.curl("shop.test", "/api/headers", ""), "X-Forwarded-Prefix")
	t.Log(w.says("appctl https", "shop.test shop n1", "shop.test/api shop n1"))
	w.refuses(w.write("blog", "b1", `https: ["blog.test:8080", "shop.test/blog:8080"]`), "the name shop.test belongs to shop")
	w.refuses(deploy(root, ""), "shop.test/api will no longer be served", "add --yes")
	w.sh(deploy(root, api+", https-check: /die") + " --timeout 8s || true") // its verdict may come before the proxy has the new page
	w.await("https://shop.test/api/die responds with 502", "appctl status -p shop || true")

	t.Log(w.says(deploy(root+", https-auth: {user: team, password: one}", api), "shop.test/api will ask every visitor"))
	w.says(w.curl("shop.test", "/api/x", ""), "HTTP/2 401")
	w.says(w.curl("shop.test", "/api/x", "-u team:one"), "api for")

	t.Log(w.says(deploy("", api)+" --yes", "shop.test will no longer be served", "shop.test/api will be served to everybody"))
	w.await("api for", w.curl("shop.test", "/api/x", ""))
	w.says(w.curl("shop.test", "/", ""), "HTTP/2 404")
	t.Log(w.sh("appctl status -p shop"))
}
