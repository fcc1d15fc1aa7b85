package discovery

import (
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTemplates(t *testing.T) {
	n := newNode(t)
	n.systemctl("test ! -e broken")
	const spec = "DESTINATION=/etc/proxy/proxy.cfg\nMODE=0640\nOWNER=7:8\nRELOAD=proxy.service\nCHECK=! grep secret \"$STAGED\"\n"
	const text = `{{key "/proxy/mode"}}:{{range service "web"}} {{.Endpoint}}{{end}}`
	rendered := func() string { return n.read("/etc/proxy/proxy.cfg") }
	reloads := func() string { return n.read("/systemctl.log") }
	n.write(TemplatesDir+"/proxy.tmpl", text)
	n.write(TemplatesDir+"/proxy.conf", spec)
	n.await(`the key \\"/proxy/mode\\" does not exist`, n.status)
	n.putInstance("web", "n2", "10.77.0.2", 80)
	n.put("/proxy/mode", "{{self}}")
	n.await(`^\{\{self\}\}: 10.77.0.2:80$`, rendered)
	n.await("^try-reload-or-restart proxy.service\n$", reloads)
	n.await(`"problems":\[\]`, n.status)
	var stat syscall.Stat_t
	if require.NoError(t, syscall.Stat(n.root.Path("/etc/proxy/proxy.cfg"), &stat)); stat.Mode&0o777 != 0o640 || stat.Uid != 7 || stat.Gid != 8 {
		t.Errorf("mode %o, owner %d:%d", stat.Mode, stat.Uid, stat.Gid)
	}

	// Neither a restart nor a rejected result changes the file or reloads the unit.
	n.stop()
	n.start()
	n.put("/proxy/mode", "secret")
	n.await(`CHECK rejects the new [^"]*proxy.cfg: exit status 1"`, n.status)
	if rendered() != "{{self}}: 10.77.0.2:80" || strings.Count(reloads(), "\n") != 1 {
		t.Errorf("rendered %q, reloads %q", rendered(), reloads())
	}

	// An invalid edit leaves the last template at work, and a failed reload is owed even after a restart.
	n.write(TemplatesDir+"/proxy.tmpl", "")
	n.await("proxy.tmpl is empty", n.report("templates"))
	n.write(TemplatesDir+"/proxy.tmpl", "{{range}}")
	n.await("proxy.tmpl:1: missing value", n.report("templates"))
	n.write("/broken", "")
	n.putInstance("web", "n3", "fd00::3", 81)
	n.put("/proxy/mode", "http")
	n.await(`^http: 10.77.0.2:80 \[fd00::3\]:81$`, rendered)
	n.await("cannot reload proxy.service", n.status)
	n.stop()
	require.NoError(t, os.Remove(n.root.Path("/broken")))
	require.NoError(t, os.Remove(n.root.Path("/systemctl.log")))
	n.write(TemplatesDir+"/proxy.tmpl", text)
	n.start()
	n.await("^try-reload-or-restart proxy.service\n$", reloads)

	if got, err := Render(t.Context(), n.store, "n1", n.root.Path(TemplatesDir+"/proxy.tmpl")); err != nil || string(got) != rendered() {
		t.Errorf("Render: %q, %v", got, err)
	}
	n.write("/nodes.tmpl", `{{range nodes}}{{.Name}}={{.Address}}{{end}} {{range ls "/proxy"}}{{.Key}}{{end}} {{services}}`)
	if got, err := Render(t.Context(), n.store, "n1", n.root.Path("/nodes.tmpl")); err != nil || string(got) != "n1=10.77.0.1 mode [web]" {
		t.Errorf("Render: %q, %v", got, err)
	}
	for text, want := range map[string]string{
		"SOURCE=proxy.tmpl\n" + spec:              "proxy.conf has the same DESTINATION",
		"DESTINATION=/a":                          "second.tmpl: no such file",
		"DESTINATION=a":                           "not the absolute path",
		"MODE=644":                                "DESTINATION is missing",
		"MODE=4755":                               "not an octal mode",
		"RELOAD=a; reboot":                        `"a;" is not the name of a unit`,
		"SOURCE=/a/../b\nDESTINATION=/b":          "would overwrite the template",
		"SOURCE=.\nDESTINATION=/b":                "not a regular file",
		"DESTINATION=" + TemplatesDir + "/x.conf": "must not be in",
	} {
		n.write(TemplatesDir+"/second.conf", text)
		n.await(want, n.report("templates"))
	}
	if entries, err := os.ReadDir(n.root.Path("/etc/proxy")); err != nil || len(entries) != 1 {
		t.Errorf("beside the destination: %v, %v", entries, err)
	}
}
