//go:build full || node

package same

import (
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/crypto/bcrypt"
)

// TestPrivateRegistry pushes to Debian's registry and pulls from it, with a private authority and a
// password, directly and through a proxy, which alone knows the name registry.test.
func TestPrivateRegistry(t *testing.T) {
	debian, certs := filepath.Join(peers(t), "usr/bin"), t.TempDir()
	t.Setenv("HTTPS_PROXY", "http://127.0.0.1:3128")
	t.Setenv("NO_PROXY", "10.0.0.0/8")
	s := startBoxd(t, "private", debian, "--certs-dir", certs, "--insecure-registry", "10.9.9.0/24")
	hash, err := bcrypt.GenerateFromPassword([]byte("secret"), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	out, err := s.output(`set -e; ip address add 10.8.8.8 dev lo; ip address add 10.9.9.9 dev lo; echo 'me:` + string(hash) + `' >users
		openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key -out ca.crt -subj /CN=test -addext subjectAltName=IP:10.8.8.8,DNS:registry.test
		both="version: 0.1, storage: {filesystem: {rootdirectory: $PWD/files}}"
		echo "{$both, http: {addr: ':5000', tls: {certificate: $PWD/ca.crt, key: $PWD/key}}, auth: {htpasswd: {realm: test, path: $PWD/users}}}" >tls.yml
		echo "{$both, http: {addr: ':5001'}}" >plain.yml; ` + busybox)
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, config := range []string{"/tls.yml", "/plain.yml"} {
		start(t, s.dir, s.command(debian+"/docker-registry", "serve", s.dir+config))
	}
	proxy := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		conn, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			return
		}
		defer conn.Close()
		io.WriteString(conn, "HTTP/1.1 200 OK\r\n\r\n")
		tunnel := s.command("nc", "-N", "10.8.8.8", "5000")
		tunnel.Stdin, tunnel.Stdout = conn, conn
		tunnel.Run()
	})}
	go proxy.Serve(listenIn(t, s.network, "127.0.0.1:3128"))
	defer proxy.Close()
	const ok = "exit: <nil>"
	for _, step := range []struct{ line, want string }{
		{"timeout 60 sh -c 'until nc -z 10.8.8.8 5000 && nc -z 10.8.8.8 5001; do sleep 0.1; done'", ok},
		{"docker tag busybox 10.8.8.8:5000/mine; docker push 10.8.8.8:5000/mine", "unknown authority"},
		{"for host in 10.8.8.8:5000 registry.test; do install -D ca.crt " + certs + "/$host/ca.crt; done; docker push 10.8.8.8:5000/mine", "nauthorized"},
		{"docker login -u me -p wrong 10.8.8.8:5000", "UNAUTHORIZED"},
		{"docker login -u me -p secret 10.8.8.8:5000 && docker push 10.8.8.8:5000/mine && docker rmi busybox 10.8.8.8:5000/mine", ok},
		{"docker run --rm 10.8.8.8:5000/mine sh -c 'exit 7'", "exit status 7"},
		{"echo FROM 10.8.8.8:5000/mine | docker build --pull -", ok},
		{"docker login -u me -p secret registry.test && docker pull registry.test/mine", ok},
		{"docker logout 10.8.8.8:5000; docker pull 10.8.8.8:5000/mine", "UNAUTHORIZED"},
		{"docker pull 10.8.8.8:5001/mine", "needs --insecure-registry 10.8.8.8:5001"},
		{"docker pull 10.9.9.9:5001/mine", ok},
	} {
		if got := s.run(step.line); !strings.Contains(got, step.want) {
			t.Errorf("%s\n%s\nwant: %s", step.line, got, step.want)
		}
	}
}
