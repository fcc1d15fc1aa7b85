package channel

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/payload/payloadtest"
	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

// A product has the programs under test.
type product struct{ corebox, publish string }

func buildProduct(t *testing.T) product {
	build := sequence.Build(t)
	p := product{corebox: build + "/corebox", publish: t.TempDir() + "/publish"}
	output, err := exec.Command("go", "build", "-C", filepath.Dir(build), "-ldflags=-s", "-o", p.publish, "./scripts/update/publish").CombinedOutput()
	require.NoError(t, err, "%s", output)
	return p
}

// standIn is the job's git, make and go. A build gives the image that was published under its version.
const standIn = `#!/bin/sh
case $* in
rev-parse*) echo 0000000000000000000000000000000000000000 ;;
'env GOVERSION') echo go1.99.0 ;;
'list -m'*) echo 1.99.0 ;;
*outdated*) echo '{"config": {}}' ;;
esac
while [ $# -gt 1 ]; do
	case $1 in -version) version=$2 ;; -out) out=$2 ;; esac
	shift
done
[ -z "$out" ] || { mkdir -p "$out" && cp -R "$HOME/slots/$version/." "$out/slot"; }
`

// A host runs one of a step's commands. The first is the owner's, and the second has a copy of the online keys.
type host struct {
	checkout, keys, destination string
	arrivals                    chan *held
}

// A world is a channel with its publishers and a node.
type world struct {
	sequence.Outcome
	t *testing.T
	product
	store
	home       string
	passphrase string
	hosts      [2]host
	node       *node    // nil until the channel is set up
	manifests  []string // the digests of all that a registry was given
	versions   int      // how many have been added, or tried
}

func newWorld(t *testing.T, p product, s store) *world {
	w := &world{t: t, product: p, store: s, home: t.TempDir()}
	for _, name := range []string{"git", "make", "go"} {
		w.write("bin/"+name, standIn)
	}
	server, err := url.Parse(s.server)
	require.NoError(t, err)
	for i, keys := range []string{"keys/online/release", "copy"} {
		arrivals, name := make(chan *held), fmt.Sprint("checkout-", i)
		w.write(name+"/VERSION", "1.0.0\n")
		w.write(name+"/scripts/source-date", "#!/bin/sh\n")
		require.NoError(t, os.Mkdir(w.path(name+"/rootfs"), 0o755))
		w.hosts[i] = host{checkout: w.path(name), keys: w.path(keys), destination: s.at(serve(t, gate(server, arrivals))), arrivals: arrivals}
	}
	require.NoError(t, w.setUp())
	var root struct{ Signed signed }
	require.NoError(t, json.Unmarshal([]byte(w.read("keys/online/release/root.json")), &root))
	w.node = &node{root: root.Signed, versions: map[string]int64{}}
	require.NoError(t, w.alone("add 1.0.0"))
	require.NoError(t, w.check())
	return w
}

func (w *world) path(name string) string { return filepath.Join(w.home, name) }

func (w *world) write(name, text string) {
	require.NoError(w.t, os.MkdirAll(filepath.Dir(w.path(name)), 0o755))
	require.NoError(w.t, os.WriteFile(w.path(name), []byte(text), 0o755))
}

func (w *world) read(name string) string {
	text, err := os.ReadFile(w.path(name))
	require.NoError(w.t, err)
	return string(text)
}

// setUp also follows a rotation: it writes the jobs' secrets, and gives the second host the keys.
func (w *world) setUp() error {
	if err := w.alone("setup"); err != nil {
		return err
	}
	w.passphrase = strings.TrimSpace(w.read("keys/online/passphrase"))
	settings := strings.NewReplacer(`"3d"`, `"0s"`, `"10%@6h,100%@2d"`, `""`, `"keep": 3`, `"keep": 1`).Replace(w.read("checkout-0/rootfs/publisher.json"))
	w.write("checkout-0/rootfs/publisher.json", settings)
	w.write("checkout-1/rootfs/publisher.json", strings.Replace(settings, `"destination": "`+w.hosts[0].destination, `"destination": "`+w.hosts[1].destination, 1))
	keys, err := os.ReadDir(w.hosts[0].keys)
	for _, key := range keys {
		if key.Name() == "root.json" || strings.HasSuffix(key.Name(), ".key") {
			w.write("copy/"+key.Name(), w.read("keys/online/release/"+key.Name()))
		}
	}
	return err
}

// command returns what a user types for one of a step's commands.
func (w *world) command(h host, line string) *exec.Cmd {
	args := strings.Fields(line)
	program, env := w.corebox, []string{"HOME=" + w.home, "TMPDIR=" + w.home, "PATH=" + w.path("bin") + ":" + os.Getenv("PATH"), "COREBOX_RELEASE_PASSPHRASE_ROOT=offline"}
	switch args[0] {
	case "setup":
		program = w.publish
		env = append(env, "URL="+w.url, "TO="+h.destination, "KEYS="+w.path("keys"), "PLATFORMS=x86-64/default", "SECURE_BOOT=no")
	case "renew", "publish":
		program = w.publish
		env = append(env, "COREBOX_PUBLISH_KEYS="+w.read("keys/"+args[0]+".secret"))
		args[0] = strings.Replace(args[0], "publish", "job", 1)
	case "add":
		args = []string{"add", "--channel", "beta", "--deltas", "1", "--files", w.path("files/" + args[1]), w.slot(args[1])}
	case "rotate":
		args = append(args, "--keys", h.keys, "--keys", w.path("keys/offline"))
	}
	if program == w.corebox {
		args = append([]string{"updatectl", "release"}, args...)
		env = append(env, "COREBOX_RELEASE_REPO="+h.destination, "COREBOX_RELEASE_KEYS="+h.keys, "COREBOX_RELEASE_PASSPHRASE="+w.passphrase)
	}
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Env = h.checkout, env
	return cmd
}

func (w *world) slot(version string) string {
	dir := w.path("slots/" + version)
	if _, err := os.Stat(dir); err != nil {
		require.NoError(w.t, os.CopyFS(dir, os.DirFS(payloadtest.Slot(w.t, version, nil))))
		w.write("files/"+version+"/corebox-"+version+".iso", version)
	}
	return dir
}

// run returns when all commands have exited. Their failures are in the processes.
func (w *world) run(s step) (processes []*process, err error) {
	var events *os.File
	if w.dir != "" && s.kill > 0 {
		events, err = watchWrites(w.dir)
		require.NoError(w.t, err)
	}
	defer func() {
		for _, p := range processes {
			p.kill()
		}
	}()
	for i, line := range s.commands {
		p, err := start(w.command(w.hosts[i], line), w.hosts[i].arrivals)
		require.NoError(w.t, err)
		processes = append(processes, p)
	}
	if events != nil {
		killAfter(processes[0], events, s.kill)
	}
	return processes, w.interleave(processes, rand.New(rand.NewPCG(s.order, 0)), s.kill, func(h *held) error {
		w.manifests = append(w.manifests, strings.Fields(h.manifest)...)
		if w.node == nil || s.repairs() {
			return nil
		}
		return w.check()
	})
}

// alone runs a command that nothing should keep from succeeding.
func (w *world) alone(line string) error {
	processes, err := w.run(step{commands: []string{line}})
	return cmp.Or(err, failure(line, processes[0]))
}

func failure(line string, p *process) error {
	if p.err == nil {
		return nil
	}
	return sequence.Violated("a command fails by itself", fmt.Sprintf("%s: %v\n%s", line, p.err, p.output))
}

func (w *world) check() error {
	read, err := w.open()
	if err == nil {
		err = w.node.check(read)
	}
	if err != nil {
		return sequence.Violated("a node cannot verify the channel", err.Error())
	}
	return nil
}

// checkUpdates has the product's own client install every release, and apply every delta.
func (w *world) checkUpdates() error {
	cmd := exec.Command(w.corebox, "updatectl", "release", "verify", "--root", w.path("copy/root.json"), w.url)
	cmd.Dir, cmd.Env = w.home, []string{"TMPDIR=" + w.home}
	output, err := cmd.CombinedOutput()
	if _, ran := errors.AsType[*exec.ExitError](err); ran {
		return sequence.Violated("a node cannot update", string(output))
	}
	return err
}
