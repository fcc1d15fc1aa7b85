package upgrade

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/moby/moby/api/pkg/stdcopy"

	"github.com/corebox-os/corebox/applets/internal/fanout"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/update/control"
)

// The noded of release 0.5.0 has no route to the updater, but serves the Docker API to operators. So this
// file does the route's work with the node's own tools, in short-lived containers.

// helperImage is empty. It is also the label of the containers.
const helperImage = "corebox-upgrade"

// trustScript comes before the other scripts.
const trustScript = `publisher=false secure=false
for root in /etc/corebox/update-root.json /usr/lib/corebox/update-root.json; do
	if [ -e $root ] || [ -L $root ]; then publisher=true; fi
done
if grep -qw corebox.signed /proc/cmdline; then secure=true; fi
if [ "$(tail -c 1 /host-sys/firmware/efi/efivars/SecureBoot-* 2>/dev/null | base64)" = AQ== ]; then secure=true; fi
`

const observeScript = `updatectl status --socket ` + control.Socket + ` -o json |
	jq --arg line "$(cat /proc/cmdline)" "{status: ., commandLine: \$line, publisher: $publisher, secureBoot: $secure}"`

const applyScript = `dir=$1 size=$2 root=$3 retry=$4 command=$5
if $publisher || $secure; then echo 'the node has a publisher or Secure Boot'; exit; fi
trap 'rm -rf "$dir"' EXIT
mkdir -p "$dir"
printf %s "$root" >"$dir/root.json"
head -c "$size" >"$dir/bundle"
sync "$dir/root.json" "$dir/bundle" "$dir"
if $retry; then updatectl unlock --resume >/dev/null || true; fi
response=$(curl -sS --unix-socket ` + control.Socket + ` -d "$command" http://updated/v1/command)
case $response in '{'*)
	trap - EXIT
	for other in "${dir%/*}"/*; do [ "$other" = "$dir" ] || rm -rf "$other"; done
esac
printf %s "$response"`

func (m *member) observeLegacy(ctx context.Context) (f facts, err error) {
	output, err := m.runScript(ctx, http.NoBody, observeScript)
	if err == nil {
		err = json.Unmarshal(output, &f)
	}
	return f, err
}

func (m *member) applyLegacy(ctx context.Context, o order, bundle []byte, sent io.Writer) error {
	dir := "/var/lib/corebox/update/uploads/" + rand.Text()
	command := control.Command{Verb: "apply", Bundle: dir + "/bundle", Root: dir + "/root.json"}
	if o.Now {
		command.Reboot = "now"
	}
	text, _ := json.Marshal(command) // no field can fail
	_, err := m.runScript(ctx, io.TeeReader(bytes.NewReader(bundle), sent), applyScript, dir, strconv.Itoa(len(bundle)), string(o.Root), strconv.FormatBool(o.Retry), string(text))
	return err
}

// runScript fails unless the script prints JSON.
func (m *member) runScript(ctx context.Context, input io.Reader, script string, args ...string) ([]byte, error) {
	container, err := m.createHelper(ctx, append([]string{"/usr/bin/sh", "-ec", trustScript + script, "sh"}, args...))
	if err != nil {
		return nil, err
	}
	upgrade := http.Header{"Connection": {"Upgrade"}, "Upgrade": {"tcp"}}
	stream, err := m.openEngine(ctx, http.MethodPost, container+"/attach?stream=1&stdin=1&stdout=1&stderr=1", upgrade, nil)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = stream.Close() })
	if err := m.callEngine(ctx, http.MethodPost, container+"/start", nil); err != nil {
		return nil, err
	}
	if stdin, isAttached := stream.(io.Writer); isAttached {
		go func() { _, _ = io.Copy(stdin, input) }() // it ends with the stream, and the script's output says more
	}
	var output, messages bytes.Buffer
	_, err = stdcopy.StdCopy(&output, &messages, io.LimitReader(stream, 1<<20))
	if !json.Valid(output.Bytes()) {
		return nil, errors.Join(fanout.Failure("cannot use the updater: "+strings.TrimSpace(output.String()+" "+messages.String())), err)
	}
	return output.Bytes(), nil
}

// createHelper returns the container's path in the API.
func (m *member) createHelper(ctx context.Context, command []string) (string, error) {
	if !m.hasImage {
		m.removeHelpers(ctx) // of a run that was killed
		emptyArchive := make([]byte, 1024)
		if err := m.callEngine(ctx, http.MethodPost, "/images/create?fromSrc=-&repo="+helperImage, emptyArchive); err != nil {
			return "", err
		}
		m.hasImage = true
	}
	words, _ := json.Marshal(command) // strings always encode
	config := fmt.Appendf(nil, `{"Image": %q, "Labels": {%[1]q: ""}, "Cmd": %s, "OpenStdin": true, "StdinOnce": true, "StopSignal": "SIGKILL", "HostConfig": {
		"AutoRemove": true, "NetworkMode": "host", "UsernsMode": "host", "LogConfig": {"Type": "none"},
		"Binds": ["/usr:/usr:ro", "/sys:/host-sys:ro", "/etc/corebox:/etc/corebox:ro", "/etc/machine-id:/etc/machine-id:ro",
			"/run/corebox:/run/corebox", "/var/lib/corebox:/var/lib/corebox"]}}`, helperImage, words)
	name := helperImage + "-" + rand.Text()
	return "/containers/" + name, m.callEngine(ctx, http.MethodPost, "/containers/create?name="+name, config)
}

func (m *member) cleanUp(ctx context.Context) {
	if m.hasImage {
		ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
		defer cancel()
		m.removeHelpers(ctx)
	}
}

// removeHelpers ignores failures: what stays is empty, and does not run.
func (m *member) removeHelpers(ctx context.Context) {
	_ = m.callEngine(ctx, http.MethodPost, "/containers/prune?filters="+url.QueryEscape(`{"label": {"`+helperImage+`": true}}`), nil)
	_ = m.callEngine(ctx, http.MethodDelete, "/images/"+helperImage+"?force=1", nil)
}

func (m *member) callEngine(ctx context.Context, method, path string, body []byte) error {
	response, err := m.openEngine(ctx, method, path, http.Header{"Content-Type": {"application/json"}}, body)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, response)
	return errors.Join(err, response.Close())
}

func (m *member) openEngine(ctx context.Context, method, path string, header http.Header, body []byte) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, method, local.URL(m.node.Address, layout.EnginePort)+"/v1.44"+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header = header
	response, err := m.access.NodeTransport(m.node).RoundTrip(request)
	if err != nil {
		return nil, fanout.Failure("cannot reach its Docker API, which a release before 0.6.0 needs for an upgrade: " + err.Error()) // its noded has responded
	}
	if response.StatusCode < http.StatusBadRequest {
		return response.Body, nil
	}
	reason, _ := io.ReadAll(io.LimitReader(response.Body, 500)) // as much as there is
	return nil, errors.Join(fanout.Refusal("its engine refuses the helper container: "+string(bytes.TrimSpace(reason))), response.Body.Close())
}
