package calls

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/stretchr/testify/require"
)

// A call is one of these lines:
//
//	METHOD PATH [JSON]   a request. The body of a PUT is the content of the file "copied"
//	LOAD SYMBOL TAG      load an image. Those with an even number declare the volume /data
//	RESTART TERM|KILL    restart the daemon
//
// The two daemons choose different IDs, so calls have symbols in their place. <c7> is the ID of the
// container with the label c=c7, and likewise <i7>, <n7> and <v7> for images, networks and volumes
// without a name. <c7@a> is the volume that was made for /a of c7. <c7:12> is a prefix, <c7:upper> is
// in upper case, <bind> is a directory of the host, and <root> is a link to the data root.
var (
	placeholder = regexp.MustCompile(`<([a-z0-9@]+)(?::(\w+))?>`)
	ownLabel    = regexp.MustCompile(`"Labels":\{"[cnv]":"(\w+)"`)
	anyID       = regexp.MustCompile(`\b([0-9a-f]{64}|[0-9a-f]{12})\b`)
)

// expand replaces the symbols in a call. It returns false if one stands for nothing.
func (d *daemon) expand(call string) (expanded string, known bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	known = true
	expanded = placeholder.ReplaceAllStringFunc(call, func(text string) string {
		parts := placeholder.FindStringSubmatch(text)
		id, spelling := d.ids[parts[1]], parts[2]
		known = known && id != ""
		if spelling == "upper" {
			return strings.ToUpper(id)
		}
		if length, err := strconv.Atoi(spelling); err == nil {
			return id[:min(length, len(id))]
		}
		return id
	})
	return expanded, known
}

// learn gives an ID a symbol, unless it has one.
func (d *daemon) learn(symbol, id string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	id = strings.TrimPrefix(id, "sha256:")
	if len(id) == 64 && d.symbols[id] == "" {
		d.ids[symbol], d.symbols[id], d.symbols[id[:12]] = id, "<"+symbol+">", "<"+symbol+":12>"
	}
}

// symbolic is the opposite of expand.
func (d *daemon) symbolic(text string) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return anyID.ReplaceAllStringFunc(text, func(id string) string {
		if symbol := d.symbols[id]; symbol != "" {
			return symbol
		}
		return id
	})
}

var signals = map[string]syscall.Signal{"TERM": syscall.SIGTERM, "KILL": syscall.SIGKILL}

// do makes a call whose symbols are known.
func (d *daemon) do(call string) response {
	expanded, _ := d.expand(call)
	verb, rest, _ := strings.Cut(expanded, " ")
	subject, body, _ := strings.Cut(rest, " ")
	switch verb {
	case "RESTART":
		d.restart(signals[subject])
		return response{code: 200}
	case "LOAD":
		return d.send("POST", "/images/load?quiet=1", d.imageArchive(subject, body))
	case "PUT":
		return d.send(verb, subject, d.archive(map[string]string{"copied": body}))
	}
	got := d.send(verb, subject, []byte(body))
	if label := ownLabel.FindStringSubmatch(body); label != nil && got.ok() {
		var made struct{ ID, Name string }
		_ = json.Unmarshal([]byte(got.body), &made) // or the comparison misses its symbol
		if !strings.Contains(body, `"Name":"`+made.Name+`"`) {
			d.learn(label[1], made.ID+made.Name)
		}
	}
	return got
}

func (d *daemon) archive(files map[string]string) []byte {
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		require.NoError(d.t, w.WriteHeader(&tar.Header{Name: name, Mode: 0o755, Size: int64(len(files[name]))}))
		_, err := w.Write([]byte(files[name]))
		require.NoError(d.t, err)
	}
	require.NoError(d.t, w.Close())
	return out.Bytes()
}

const ballastFiles = 200

// imageArchive returns what `docker save` would. All images share their first layer.
func (d *daemon) imageArchive(symbol, tag string) []byte {
	busybox, err := os.ReadFile("/bin/busybox")
	require.NoError(d.t, err)
	base := d.archive(map[string]string{"bin/": "", "bin/busybox": string(busybox)})
	files := map[string]string{"a/": "", "a/sub/": "", "a/sub/seed": symbol, "b/": "", "data/": "", "data/seed": symbol}
	if d.ballast {
		for n := range ballastFiles {
			files[fmt.Sprint("a/ballast/", n)] = symbol
			files[fmt.Sprint("data/ballast/", n)] = symbol
		}
	}
	own := d.archive(files)
	volumes := "null"
	if symbol[len(symbol)-1]%2 == 0 {
		volumes = `{"/data":{}}`
	}
	config := fmt.Sprintf(`{"os":"linux","architecture":%q,"created":"2020-01-01T00:00:00Z","config":{"Labels":{"i":%q},"Volumes":%s},`+
		`"history":[{},{}],"rootfs":{"type":"layers","diff_ids":["sha256:%x","sha256:%x"]}}`, runtime.GOARCH, symbol, volumes, sha256.Sum256(base), sha256.Sum256(own))
	manifest := fmt.Sprintf(`[{"Config":"config.json","RepoTags":[%q],"Layers":["base.tar","own.tar"]}]`, tag)
	return d.archive(map[string]string{"manifest.json": manifest, "config.json": config, "base.tar": string(base), "own.tar": string(own)})
}

// longName is a volume's name that looks like a generated one.
const longName = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
